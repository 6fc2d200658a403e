package resp

// match reports whether a key matches a Redis pattern: * is any bytes, ? one byte, [a-c] or [^a-c] one of a
// set, and \ takes the next byte literally. Unlike path.Match it works on bytes, and / is not special. It takes
// at most len(pattern) × len(key) steps, since only the last * is ever tried again.
func match(pattern, key []byte) bool {
	var afterStar, retry []byte
	starred := false
	for len(key) > 0 {
		if len(pattern) > 0 && pattern[0] == '*' {
			pattern = pattern[1:]
			afterStar, retry, starred = pattern, key, true
		} else if rest, ok := matchByte(pattern, key[0]); ok {
			pattern, key = rest, key[1:]
		} else if starred {
			retry = retry[1:]
			pattern, key = afterStar, retry
		} else {
			return false
		}
	}
	for len(pattern) > 0 && pattern[0] == '*' {
		pattern = pattern[1:]
	}
	return len(pattern) == 0
}

// matchByte matches b against the first element of a pattern, and returns the others.
func matchByte(p []byte, b byte) (rest []byte, ok bool) {
	switch {
	case len(p) == 0:
		return nil, false
	case p[0] == '?':
		return p[1:], true
	case p[0] == '[':
		return matchSet(p[1:], b)
	case p[0] == '\\' && len(p) > 1:
		p = p[1:]
	}
	return p[1:], p[0] == b
}

// matchSet is matchByte after a [. As in Redis, the end of the pattern also closes the set.
func matchSet(p []byte, b byte) (rest []byte, ok bool) {
	negated := len(p) > 0 && p[0] == '^'
	if negated {
		p = p[1:]
	}
	for len(p) > 0 && p[0] != ']' {
		low, high, size := p[0], p[0], 1
		if p[0] == '\\' && len(p) > 1 {
			low, high, size = p[1], p[1], 2
		} else if len(p) > 2 && p[1] == '-' {
			low, high, size = min(p[0], p[2]), max(p[0], p[2]), 3
		}
		ok, p = ok || low <= b && b <= high, p[size:]
	}
	return p[min(1, len(p)):], ok != negated
}

// literalPrefix returns the bytes with which every key that matches a pattern begins.
func literalPrefix(p []byte) (prefix []byte) {
	for ; len(p) > 0 && p[0] != '*' && p[0] != '?' && p[0] != '['; p = p[1:] {
		if p[0] == '\\' && len(p) > 1 {
			p = p[1:]
		}
		prefix = append(prefix, p[0])
	}
	return prefix
}
