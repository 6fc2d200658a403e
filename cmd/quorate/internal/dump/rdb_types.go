package dump

// rdbType is a type of value that is not imported. Values do not record their size, so skipping one needs
// its layout.
type rdbType struct {
	name string
	skip func(*rdbDecoder)
}

// Redis and Valkey share the types up to 21, and give different meanings to the later numbers.
var (
	sharedTypes = map[byte]rdbType{
		1:  {"list", layout("", "s")},
		2:  {"set", layout("", "s")},
		3:  {"sorted set", layout("", "sd")},
		4:  {"hash", layout("", "ss")},
		5:  {"sorted set", layout("", "s8")},
		7:  {"module value", (*rdbDecoder).skipModule},
		9:  {"hash", layout("s", "")},
		10: {"list", layout("s", "")},
		11: {"set", layout("s", "")},
		12: {"sorted set", layout("s", "")},
		13: {"hash", layout("s", "")},
		14: {"list", layout("", "s")},
		15: {"stream", stream(1)},
		16: {"hash", layout("s", "")},
		17: {"sorted set", layout("s", "")},
		18: {"list", layout("", "ls")},
		19: {"stream", stream(2)},
		20: {"set", layout("s", "")},
		21: {"stream", stream(3)},
	}
	redisTypes = map[byte]rdbType{
		24: {"hash", layout("8", "lss")},
		25: {"hash", layout("8s", "")},
		26: {"stream", stream(4)},
		27: {"stream", stream(5)},
		28: {"array", (*rdbDecoder).skipArray},
	}
	valkeyTypes = map[byte]rdbType{
		22: {"hash", layout("", "ss8")},
	}
)

func (d *rdbDecoder) typeOf(kind byte) (t rdbType, known bool) {
	t, known = sharedTypes[kind]
	if known {
		return t, true
	}
	if d.valkey {
		t, known = valkeyTypes[kind]
	} else {
		t, known = redisTypes[kind]
	}
	return t, known
}

// skip skips one field for each letter: l is a length, s a string, 8 eight bytes, and d a double as text.
func (d *rdbDecoder) skip(fields string) {
	for _, f := range fields {
		switch f {
		case 'l':
			d.length()
		case 's':
			d.text(0)
		case '8':
			d.fixed(8)
		case 'd':
			if n := d.fixed(1)[0]; n < 253 { // the others stand for NaN and the infinities
				d.fixed(uint64(n))
			}
		}
	}
}

// times calls f n times, unless an error stops it.
func (d *rdbDecoder) times(n uint64, f func()) {
	for ; n > 0 && d.err == nil; n-- {
		f()
	}
}

// skipList skips a count and that many elements.
func (d *rdbDecoder) skipList(element string) { d.times(d.length(), func() { d.skip(element) }) }

// layout describes a value that has some fields, and then a list unless element is empty.
func layout(fields, element string) func(*rdbDecoder) {
	return func(d *rdbDecoder) {
		d.skip(fields)
		if element != "" {
			d.skipList(element)
		}
	}
}

// stream describes one version of the layout of streams. Each version adds fields to the one before.
func stream(version int) func(*rdbDecoder) {
	return func(d *rdbDecoder) {
		since := func(v int, fields string) {
			if version >= v {
				d.skip(fields)
			}
		}
		d.skipList("ss")             // entries
		d.skip("lll")                // length, last id
		since(2, "lllll")            // first id, last deleted id, entries added
		d.times(d.length(), func() { // groups
			d.skip("sll")                // name, last id
			since(2, "l")                // entries read
			d.skipList("888l")           // pending entries: id, time, deliveries
			d.times(d.length(), func() { // consumers
				d.skip("s8")     // name, time seen
				since(3, "8")    // time active
				d.skipList("88") // pending ids
			})
			if version >= 5 {
				d.skipList("88") // ids released by XNACK
			}
		})
		if version >= 4 {
			d.skip("ll")                 // limits of idempotent producers
			d.times(d.length(), func() { // producers
				d.skip("s")       // name
				d.skipList("sll") // their ids, and those of the entries
			})
			d.skip("ll") // statistics
		}
	}
}

// skipModule skips a module's id and its data, in which each field begins with a tag.
func (d *rdbDecoder) skipModule() {
	for d.skip("l"); d.err == nil; {
		switch d.length() {
		case 0:
			return
		case 1, 2: // integers
			d.skip("l")
		case 3: // float
			d.fixed(4)
		case 4: // double
			d.skip("8")
		case 5:
			d.skip("s")
		default:
			d.fail(errEncoding)
		}
	}
}

func (d *rdbDecoder) skipArray() {
	elements := d.length()
	if d.length() != 0 {
		d.skip("l") // where ARINSERT continues
	}
	d.times(elements, func() {
		d.skip("l")
		switch d.length() { // index and tag
		case 0, 3:
			d.skip("s")
		case 1, 2: // integer, double
			d.skip("8")
		default:
			d.fail(errEncoding)
		}
	})
}
