package main

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/quoratedb/quorate/protocol"
)

// Widths in terminal columns. With the figures, a row of the table fits screenWidth.
const (
	screenWidth  = 80
	keyWidth     = 26
	primaryWidth = 7
	shownClients = 3
	shownBuckets = 3
)

func hotKeysTable(d *protocol.HotKeyReport, top int) string {
	out := fmt.Sprintf("%s requests and %s a second\n\n", brief(d.Requests), bytesText(int64(d.Bytes)))
	out += keysTable(d.Keys[:min(top, len(d.Keys))])
	if len(d.Clients) > 0 {
		g := grid{head: []string{"client", "requests", "share"}, nums: []int{2, 3}}
		for _, c := range d.Clients[:min(shownClients, len(d.Clients))] {
			g.add(shortened(c.Host, screenWidth/2), brief(c.Rate), percent(c.Share))
		}
		out += "\n" + g.String()
	}
	if len(d.Buckets) > 0 {
		g := grid{head: []string{"bucket", "requests", "share"}, nums: []int{2, 3}}
		for _, b := range d.Buckets[:min(shownBuckets, len(d.Buckets))] {
			g.add(shortened(b.Bucket, screenWidth/2), brief(b.Rate), percent(b.Share))
		}
		out += "\n" + g.String()
	}
	for _, a := range d.Advice {
		out += "\n" + wrapped("", "Bucket "+a.Bucket+": "+a.Gain+" Price: "+a.Price) + "  " + escaped(a.Command) + "\n"
	}
	notes := ""
	for _, n := range d.Nodes {
		if n.Note != "" {
			notes += wrapped("", n.Node+" "+n.Note)
		}
	}
	if notes != "" {
		out += "\n" + notes
	}
	return out
}

// keysTable returns a row for each key. A key that is or was hot has its state on the next line.
func keysTable(keys []protocol.HotKey) string {
	if len(keys) == 0 {
		return "No key stands out.\n"
	}
	g := grid{head: []string{"key", "reads", "writes", "error", "share", "bytes", "part", "primary"}, nums: []int{2, 3, 4, 5, 6, 7}}
	for i := range keys {
		k := &keys[i]
		g.add(shortened(k.Bucket+"/"+hotKeyName(k), keyWidth), brief(k.Reads.Rate), brief(k.Writes.Rate), brief(k.Error), percent(k.Share),
			brief(k.Bytes.Rate), k.Partition, shortened(dash(orEmpty(k.Primary)), primaryWidth))
	}
	lines := strings.SplitAfter(g.String(), "\n")
	for i := range keys {
		lines[1+i] += wrapped("  ", hotKeyStatus(&keys[i]))
	}
	return strings.Join(lines, "")
}

func hotKeyName(k *protocol.HotKey) string {
	name := orEmpty(k.Key)
	if key, err := base64.RawURLEncoding.DecodeString(k.Key64); err == nil && len(key) > 0 {
		name = string(key)
	}
	if k.Stripe != nil {
		name += fmt.Sprintf(" (stripe %d)", *k.Stripe)
	}
	return name
}

func hotKeyStatus(k *protocol.HotKey) string {
	switch k.State {
	case protocol.KeyCooled:
		return "cooled " + ago(k.ForMS) + " ago; no longer relieved"
	case protocol.KeyHot:
		var by []string
		for _, name := range sortedKeys(k.Relief) {
			by = append(by, strings.ReplaceAll(name, "_", " ")+" "+brief(k.Relief[name])+"/s")
		}
		where := strings.Join(k.HotAt, ", ")
		if len(k.HotAt) > 3 {
			where = fmt.Sprintf("%d nodes", len(k.HotAt))
		}
		return fmt.Sprintf("hot for %s at %s; relief: %s", ago(k.ForMS), where, cmp.Or(strings.Join(by, ", "), "none in use"))
	}
	return ""
}

// hotKeysGrid is the raw output: all keys, with whole names and plain numbers.
func hotKeysGrid(keys []protocol.HotKey) *grid {
	g := &grid{}
	plain := func(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }
	for i := range keys {
		k := &keys[i]
		g.add(k.Bucket, escaped(hotKeyName(k)), plain(k.Reads.Rate), plain(k.Writes.Rate), plain(k.Error),
			plain(k.Share), plain(k.Bytes.Rate),
			k.Partition, dash(orEmpty(k.Primary)), k.State)
	}
	return g
}

// brief formats a rate in at most five characters.
func brief(x float64) string {
	for _, unit := range []string{"", "k", "M", "G"} {
		switch {
		case x < 99.95 && unit != "":
			return fmt.Sprintf("%.1f%s", x, unit)
		case x < 999.5:
			return fmt.Sprintf("%.0f%s", x, unit)
		}
		x /= 1000
	}
	return fmt.Sprintf("%.0fT", x)
}

func percent(share float64) string { return fmt.Sprintf("%.0f%%", 100*share) }

// escaped is a stricter printable: it also escapes invisible characters, such as those that reverse the
// direction of text. Anybody who can send a request chooses the keys in this table.
func escaped(s string) string {
	quoted := strconv.Quote(s)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}

// shortened escapes s and fits it into width columns. It drops the middle, because keys often differ only
// at their end.
func shortened(s string, width int) string {
	r := []rune(escaped(s))
	if len(r) <= width && text.StringWidth(string(r)) <= width {
		return string(r)
	}
	for keep := min(len(r), width-1); ; keep-- {
		if short := string(r[:keep/2]) + "~" + string(r[len(r)-(keep+1)/2:]); text.StringWidth(short) <= width {
			return short
		}
	}
}

// wrapped escapes s and breaks it into indented lines that fit the screen.
func wrapped(indent, s string) (out string) {
	for line := range strings.Lines(text.WrapSoft(escaped(s), screenWidth-len(indent))) {
		out += indent + strings.TrimRight(line, " \n") + "\n"
	}
	return out
}
