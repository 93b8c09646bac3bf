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

// A Format is the form of the output: --write-out.
type Format string

// The forms of the output.
const (
	Simple Format = "simple"
	Table  Format = "table" // as simple, but what etcdctl and etcdutl print is a table
	JSON   Format = "json"
	YAML   Format = "yaml"
	Fields Format = "fields" // only of the endpoint commands, as in etcdctl
	SVG    Format = "svg"    // only of commands that draw
)

var writeOutAliases = []string{"w", "o", "output"}

// Flag returns --write-out with the forms that most commands have.
func (f *Format) Flag() cli.Flag {
	return f.FlagOf("`FORM` of the output: simple, table, json, yaml", Simple, Table, JSON, YAML)
}

// FlagOf returns the flag of a command that has other forms. The first one is the default.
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

// checkForm refuses other forms. In many programs, -o names a file.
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

// Print prints v for programs. If the output is for people, it does nothing, and the caller prints text.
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

// A LongList prints items for programs one after the other, so that it can be longer than the memory. The result is that of
// [Format.Print] for a slice.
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
	} else if before := "["; err == nil {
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

// End ends the list.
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
