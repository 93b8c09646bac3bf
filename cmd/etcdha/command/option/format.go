package option

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// A Format is an output format, as chosen by --write-out.
type Format string

// The output formats.
const (
	Simple Format = "simple"
	Table  Format = "table" // like Simple, but with a table wherever etcdctl or etcdutl print one
	JSON   Format = "json"
	YAML   Format = "yaml"
	Fields Format = "fields" // only for the endpoint commands, as in etcdctl
	SVG    Format = "svg"    // only for commands that draw a diagram
)

var writeOutAliases = []string{"w", "o", "output"}

// Flag returns --write-out with the formats that most commands support.
func (f *Format) Flag() cli.Flag {
	return f.FlagOf("`FORM` of the output: simple, table, json, yaml", Simple, Table, JSON, YAML)
}

// FlagOf returns --write-out with the given formats. The first format is the default.
func (f *Format) FlagOf(usage string, forms ...Format) *cli.StringFlag {
	var names []string
	for _, form := range forms {
		names = append(names, string(form))
	}

	return &cli.StringFlag{
		Name: "write-out", Aliases: writeOutAliases, Destination: (*string)(f), Value: names[0],
		Action: checkForm(names), Usage: usage, EnvVars: cmdline.Env("write-out"),
	}
}

// checkForm returns a validator that refuses unknown formats. Its hint mentions --out, because the user may have taken -o for the
// name of an output file, as it is in many programs.
func checkForm(names []string) func(*cli.Context, string) error {
	return func(c *cli.Context, form string) error {
		err := cmdline.OneOf("write-out", names...)(c, form)
		if err != nil && slices.Contains(cmdline.NewCall(c).Flags, "out") {
			return fail.WithHint(err, "to write a file, use --out FILE")
		}
		return err
	}
}

// UnusedWriteOutFlag accepts --write-out without effect, as etcdctl does.
func UnusedWriteOutFlag() cli.Flag {
	return &cli.StringFlag{Name: "write-out", Aliases: writeOutAliases, Hidden: true}
}

// ForPeople reports whether the output is for people, not for programs.
func (f Format) ForPeople() bool { return f != JSON && f != YAML }

// Print prints v as JSON or YAML, and reports whether it did. For any other format, the caller must print text.
func (f Format) Print(stdout io.Writer, v any) (done bool, err error) {
	if f.ForPeople() {
		return false, nil
	}

	data, err := json.Marshal(v)
	if err == nil && f == YAML {
		data, err = yaml.JSONToYAML(data)
	} else if err == nil {
		data = append(data, '\n')
	}

	if err == nil {
		_, err = console.DataWriter(stdout).Write(data)
	}
	return true, err
}

// A LongList streams a JSON or YAML list item by item, so that the list need not fit in memory. The output is the same
// as [Format.Print] gives for a slice.
type LongList struct {
	Form   Format
	Stdout io.Writer
	items  int
}

// Add prints the next item.
func (l *LongList) Add(item any) error {
	data, err := json.Marshal(item)
	if err == nil && l.Form == YAML {
		data, err = yaml.JSONToYAML(slices.Concat([]byte("["), data, []byte("]")))
	} else if err == nil {
		before := "["
		if l.items > 0 {
			before = ","
		}
		data = append([]byte(before), data...)
	}

	if err == nil {
		_, err = console.DataWriter(l.Stdout).Write(data)
	}
	l.items++
	return err
}

// End closes the list.
func (l *LongList) End() error {
	switch {
	case l.items == 0:
		_, err := l.Form.Print(l.Stdout, []any{})
		return err
	case l.Form == YAML:
		return nil
	}
	_, err := io.WriteString(console.DataWriter(l.Stdout), "]\n")
	return err
}

// PrintRows prints rows for people as etcdctl does, each cell in one line.
func (f Format) PrintRows(w io.Writer, header []string, rows [][]string) {
	for _, row := range rows {
		for i, cell := range row {
			row[i] = text.Line(cell)
		}
	}

	if f == Table {
		console.PrintGrid(w, header, rows)
		return
	}
	for _, row := range rows {
		fmt.Fprintln(console.Verbatim(w), strings.Join(row, ", "))
	}
}
