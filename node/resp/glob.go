package resp

import "bytes"

// match reports whether a key matches a Redis pattern: * is any bytes, ? one byte, [a-c] or [^a-c] one of a
// set, and \ takes the next byte literally. Unlike path.Match it works on bytes, and / is not special. It takes
// at most len(pattern) × len(key) steps, since only the last * is ever tried again.
func match(pattern, key []byte) bool {
	var afterStar, keyAtStar []byte
	starred := false
	for len(key) > 0 {
		if len(pattern) > 0 && pattern[0] == '*' {
			pattern = pattern[1:]
			starred = true
			afterStar, keyAtStar = pattern, key
			continue
		}
		rest, matches := matchByte(pattern, key[0])
		switch {
		case matches:
			pattern, key = rest, key[1:]
		case starred: // let the star take one byte more
			keyAtStar = keyAtStar[1:]
			pattern, key = afterStar, keyAtStar
		default:
			return false
		}
	}
	return len(bytes.TrimLeft(pattern, "*")) == 0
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
	p, negated := bytes.CutPrefix(p, []byte("^"))
	inSet := false
	for len(p) > 0 && p[0] != ']' {
		low, high, size := firstRange(p)
		if low <= b && b <= high {
			inSet = true
		}
		p = p[size:]
	}
	return p[min(1, len(p)):], inSet != negated
}

// firstRange returns the bytes that the first member of a set stands for, and the length of that member.
func firstRange(set []byte) (low, high byte, size int) {
	switch {
	case set[0] == '\\' && len(set) > 1:
		return set[1], set[1], 2
	case len(set) > 2 && set[1] == '-':
		return min(set[0], set[2]), max(set[0], set[2]), 3
	}
	return set[0], set[0], 1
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
