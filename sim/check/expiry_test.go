package check

import (
	"slices"
	"testing"
)

func TestLocksThatExpire(t *testing.T) {
	cas := func(at Time, from, to string, ttl Time) Op {
		o := Op{Kind: CAS, Bucket: "b", Key: "k", Call: at, Return: at + 2, HasContext: true, Value: to, TTL: ttl, Level: Strict}
		if from != "" {
			o.Context = []string{from}
		}
		return o
	}
	refused := func(o Op) Op { o.Outcome = Mismatch; return o }
	unanswered := func(o Op) Op { o.Outcome = Unknown; return o }
	read := func(at Time, values ...string) Op {
		return Op{Kind: Read, Bucket: "b", Key: "k", Call: at, Return: at + 2, Read: values, Level: Strict}
	}
	for name, c := range map[string]struct {
		then               []Op // after a has acquired the lock at 0, for 100
		exclusive, ordered bool
	}{
		"taken after the ttl":         {[]Op{cas(100, "", "b", 100)}, true, true},
		"taken as the ttl ends":       {[]Op{cas(99, "", "b", 100)}, true, true},
		"taken early":                 {[]Op{cas(50, "", "b", 100)}, false, false},
		"absent early":                {[]Op{read(50)}, false, false},
		"released":                    {[]Op{cas(20, "a", "", 0), cas(50, "", "b", 100)}, true, true},
		"taken before a renewal ends": {[]Op{cas(50, "a", "a2", 100), cas(120, "", "b", 100)}, false, false},
		"renewed after it expired":    {[]Op{read(110), cas(120, "a", "a2", 100)}, true, false},
		"renewal refused early":       {[]Op{refused(cas(50, "a", "a2", 100))}, true, false},
		"renewal refused":             {[]Op{refused(cas(110, "a", "a2", 100)), read(120)}, true, true},
		"taken without an answer":     {[]Op{unanswered(cas(110, "", "b", 100)), read(120, "b")}, true, true},
		"back after it expired":       {[]Op{read(110), read(120, "a")}, true, false},
	} {
		ops := slices.Concat([]Op{cas(0, "", "a", 100)}, c.then)
		if leases, registers := Leases(ops), Registers(ops,
			RegisterOptions{}); (len(leases) == 0) != c.exclusive || (len(registers) == 0) != c.ordered {
			t.Errorf("%s: got lease violations %v and register violations %v; want exclusive=%v, ordered=%v", name, leases, registers, c.exclusive, c.ordered)
		}
	}
}
