package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
)

// Output formats for -o.
const (
	asTable  = "table"
	asJSON   = "json"
	asNDJSON = "ndjson"
	asRaw    = "raw"
)

var formats = []string{asTable, asJSON, asNDJSON, asRaw}

func (a *app) outputFlag(c *cobra.Command, def string) {
	c.Flags().StringVarP(&a.output, "output", "o", def, "output format: "+strings.Join(formats, ", "))
	// cannot fail: the flag exists
	_ = c.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(formats, cobra.ShellCompDirectiveNoFileComp))
	inner := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if !c.Flags().Changed("output") {
			a.output = def // the variable is shared, but each command has its own default
		}
		if !slices.Contains(formats, a.output) {
			return usagef("--output: %q is not one of %s", a.output, strings.Join(formats, ", "))
		}
		if inner != nil {
			return inner(c, args)
		}
		return nil
	}
}

// view holds a result in every output format.
type view struct {
	doc   any                   // json, and ndjson when rows is nil
	rows  []any                 // ndjson: one line each
	table func() string         // human-readable
	raw   func(io.Writer) error // for scripts; usually the table's cells, tab-separated, without the header
}

func (a *app) show(v view) error {
	switch a.output {
	case asJSON:
		enc := json.NewEncoder(a.stdout)
		enc.SetEscapeHTML(false)
		enc.SetIndent("", "  ")
		return enc.Encode(v.doc)
	case asNDJSON:
		rows := v.rows
		if rows == nil {
			rows = []any{v.doc}
		}
		return a.lines(rows)
	case asRaw:
		return v.raw(a.stdout)
	}
	_, err := io.WriteString(a.stdout, v.table())
	return err
}

func (a *app) lines(rows []any) error {
	enc := json.NewEncoder(a.stdout)
	enc.SetEscapeHTML(false)
	for _, r := range rows {
		if err := enc.Encode(r); err != nil {
			return err
		}
	}
	return nil
}

// grid is a table with an optional header.
type grid struct {
	head []string
	rows [][]string
	nums []int // right-aligned numeric columns, numbered from 1
}

func (g *grid) add(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = printable(fmt.Sprint(c))
	}
	g.rows = append(g.rows, row)
}

// String renders the table without borders or colour, so that tools such as cut and diff work on it.
func (g *grid) String() string {
	t := table.NewWriter()
	style := table.StyleDefault
	style.Options = table.Options{}
	style.Box.PaddingLeft, style.Box.PaddingRight = "", "  "
	style.Format.Header = text.FormatUpper
	t.SetStyle(style)
	var configs []table.ColumnConfig
	for _, n := range g.nums {
		configs = append(configs, table.ColumnConfig{Number: n, Align: text.AlignRight, AlignHeader: text.AlignRight})
	}
	t.SetColumnConfigs(configs)
	if g.head != nil {
		t.AppendHeader(cells(g.head))
	}
	for _, r := range g.rows {
		t.AppendRow(cells(r))
	}
	var b strings.Builder
	for line := range strings.Lines(t.Render() + "\n") {
		b.WriteString(strings.TrimRight(line, " \n") + "\n")
	}
	return b.String()
}

// wrapped is like String, but continues a long last cell on further lines, below its beginning.
func (g *grid) wrapped() string {
	widths := map[int]int{}
	for _, row := range append([][]string{g.head}, g.rows...) {
		for i := range len(row) - 1 {
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i])+len("  "))
		}
	}
	indent := 0
	for _, w := range widths {
		indent += w
	}
	return term.Wrap(g.String(), indent)
}

// raw writes the cells, tab-separated.
func (g *grid) raw(w io.Writer) error {
	for _, r := range g.rows {
		if _, err := fmt.Fprintln(w, strings.Join(r, "\t")); err != nil {
			return err
		}
	}
	return nil
}

// rawLine returns raw output that consists of one value.
func rawLine(value any) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := fmt.Fprintln(w, value)
		return err
	}
}

func cells(list []string) table.Row {
	row := make(table.Row, len(list))
	for i, c := range list {
		row[i] = c
	}
	return row
}

// printable escapes control characters, so that keys and values cannot control the terminal.
func printable(s string) string {
	unsafe := func(r rune) bool { return unicode.IsControl(r) || r == utf8.RuneError }
	if strings.IndexFunc(s, unsafe) < 0 {
		return s
	}
	quoted := fmt.Sprintf("%q", s)
	return quoted[1 : len(quoted)-1]
}

// rowsAt returns the elements of the array at a path of member names, as the node sent them. Like -o json,
// -o ndjson thus shows members that this build does not know. The result is empty if there is no such array.
func rowsAt(doc json.RawMessage, path ...string) []any {
	for _, name := range path {
		var members map[string]json.RawMessage
		if json.Unmarshal(doc, &members) != nil {
			return []any{}
		}
		doc = members[name]
	}
	var elements []json.RawMessage
	if json.Unmarshal(doc, &elements) != nil {
		return []any{}
	}
	rows := make([]any, len(elements))
	for i, element := range elements {
		rows[i] = element
	}
	return rows
}

// orEmpty returns the text of an optional member, or "" if it is null.
func orEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// bytesText formats a size in human-readable units.
func bytesText(n int64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	v, u := float64(n), 0
	for v >= 1024 && u < len(units)-1 {
		v, u = v/1024, u+1
	}
	if u == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", v, units[u])
}
