package main

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
)

// Widths in terminal columns. With the figures, a row of the table fits screenWidth.
const (
	screenWidth  = 80
	keyWidth     = 26
	primaryWidth = 7
	shownClients = 3
	shownBuckets = 3
)

type hotKeysDoc struct {
	Requests float64     `json:"requests"`
	Bytes    float64     `json:"bytes"`
	Keys     []hotKeyRow `json:"keys"`
	Clients  []struct {
		Host  string  `json:"host"`
		Rate  float64 `json:"rate"`
		Share float64 `json:"share"`
	} `json:"clients"`
	Buckets []struct {
		Bucket string  `json:"bucket"`
		Rate   float64 `json:"rate"`
		Share  float64 `json:"share"`
	} `json:"buckets"`
	Advice []struct {
		Bucket  string `json:"bucket"`
		Gain    string `json:"gain"`
		Price   string `json:"price"`
		Command string `json:"command"`
	} `json:"advice"`
	Nodes []struct {
		Node string `json:"node"`
		Note string `json:"note"`
	} `json:"nodes"`
}

type hotRate struct {
	Rate  float64 `json:"rate"`
	Error float64 `json:"error"`
}

type hotKeyRow struct {
	Bucket string `json:"bucket"`
	Key    string `json:"key"`
	Key64  string `json:"key64"`
	Stripe *int   `json:"stripe"`
	hotRate
	Share     float64            `json:"share"`
	Reads     hotRate            `json:"reads"`
	Writes    hotRate            `json:"writes"`
	Bytes     hotRate            `json:"bytes"`
	Partition int                `json:"partition"`
	Primary   string             `json:"primary"`
	State     string             `json:"state"`
	ForMS     int64              `json:"for_ms"`
	HotAt     []string           `json:"hot_at"`
	Relief    map[string]float64 `json:"relief"`
}

func (d *hotKeysDoc) table(top int) string {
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
func keysTable(keys []hotKeyRow) string {
	if len(keys) == 0 {
		return "No key stands out.\n"
	}
	g := grid{head: []string{"key", "reads", "writes", "error", "share", "bytes", "part", "primary"}, nums: []int{2, 3, 4, 5, 6, 7}}
	for i := range keys {
		k := &keys[i]
		g.add(shortened(k.Bucket+"/"+k.name(), keyWidth), brief(k.Reads.Rate), brief(k.Writes.Rate), brief(k.Error), percent(k.Share),
			brief(k.Bytes.Rate), k.Partition, shortened(cmp.Or(k.Primary, "-"), primaryWidth))
	}
	lines := strings.SplitAfter(g.String(), "\n")
	for i := range keys {
		lines[1+i] += wrapped("  ", keys[i].status())
	}
	return strings.Join(lines, "")
}

func (k *hotKeyRow) name() string {
	name := k.Key
	if key, err := base64.RawURLEncoding.DecodeString(k.Key64); err == nil && len(key) > 0 {
		name = string(key)
	}
	if k.Stripe != nil {
		name += fmt.Sprintf(" (stripe %d)", *k.Stripe)
	}
	return name
}

func (k *hotKeyRow) status() string {
	switch k.State {
	case "cooled":
		return "cooled " + ago(k.ForMS) + " ago; no longer relieved"
	case "hot":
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

// raw writes all keys, with whole names and plain numbers.
func (d *hotKeysDoc) raw(w io.Writer) error {
	g, plain := grid{}, func(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }
	for i := range d.Keys {
		k := &d.Keys[i]
		g.add(k.Bucket, escaped(k.name()), plain(k.Reads.Rate), plain(k.Writes.Rate), plain(k.Error), plain(k.Share), plain(k.Bytes.Rate),
			k.Partition, cmp.Or(k.Primary, "-"), k.State)
	}
	return g.raw(w)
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
