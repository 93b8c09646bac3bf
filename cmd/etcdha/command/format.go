package command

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
	"github.com/etcdha/etcdha/internal/text"
)

// A format is the form of the output: --write-out.
type format string

const (
	formSimple format = "simple"
	formTable  format = "table" // as simple, but what etcdctl and etcdutl print is a table
	formJSON   format = "json"
	formYAML   format = "yaml"
	formFields format = "fields" // only of the endpoint commands, as in etcdctl
)

func (f *format) flag() cli.Flag {
	return f.flagOf("`FORM` of the output: simple, table, json, yaml", formSimple, formTable, formJSON, formYAML)
}

// flagOf returns the flag of a command that has other forms. The first one is the default.
func (f *format) flagOf(usage string, forms ...format) *cli.StringFlag {
	var names []string
	for _, form := range forms {
		names = append(names, string(form))
	}
	return &cli.StringFlag{
		Name: "write-out", Aliases: []string{"w"}, Destination: (*string)(f), Value: names[0],
		Action: cmdline.OneOf("write-out", names...), Usage: usage, EnvVars: cmdline.Env("write-out"),
	}
}

// unusedWriteOutFlag accepts --write-out without effect, as etcdctl does.
func unusedWriteOutFlag() cli.Flag {
	return &cli.StringFlag{Name: "write-out", Aliases: []string{"w"}, Hidden: true}
}

// forPeople reports whether the output is for people, not for programs.
func (f format) forPeople() bool { return f != formJSON && f != formYAML }

// print prints v for programs. If the output is for people, it does nothing, and the caller prints text.
func (f format) print(stdout io.Writer, v any) (done bool, err error) {
	if f.forPeople() {
		return false, nil
	}
	data, err := json.Marshal(v)
	if err == nil && f == formYAML {
		data, err = yaml.JSONToYAML(data)
	} else if err == nil {
		data = append(data, '\n')
	}
	if err == nil {
		_, err = console.DataWriter(stdout).Write(data)
	}
	return true, err
}

// A longList prints items for programs one after the other, so that it can be longer than the memory. The result is that of
// [format.print] for a slice.
type longList struct {
	form   format
	stdout io.Writer
	items  int
}

func (l *longList) add(item any) error {
	data, err := json.Marshal(item)
	if err == nil && l.form == formYAML {
		data, err = yaml.JSONToYAML(slices.Concat([]byte("["), data, []byte("]")))
	} else if before := "["; err == nil {
		if l.items > 0 {
			before = ","
		}
		data = append([]byte(before), data...)
	}
	if err == nil {
		_, err = console.DataWriter(l.stdout).Write(data)
	}
	l.items++
	return err
}

// end ends the list.
func (l *longList) end() error {
	switch {
	case l.items == 0:
		_, err := l.form.print(l.stdout, []any{})
		return err
	case l.form == formYAML:
		return nil
	}
	_, err := io.WriteString(console.DataWriter(l.stdout), "]\n")
	return err
}

// printRows prints rows for people as etcdctl does, each cell in one line.
func (f format) printRows(w io.Writer, header []string, rows [][]string) {
	for _, row := range rows {
		for i, cell := range row {
			row[i] = text.Line(cell)
		}
	}
	if f == formTable {
		console.PrintGrid(w, header, rows)
		return
	}
	for _, row := range rows {
		fmt.Fprintln(w, strings.Join(row, ", "))
	}
}
