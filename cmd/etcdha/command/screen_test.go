package command

import (
	"bytes"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
)

// Text for people never contains control characters from names or arguments.
func TestScreen(t *testing.T) {
	var stdout bytes.Buffer
	const evil = "\x1b]0;owned\a m\u202e1"
	app := newApp("test")
	app.Writer = &stdout
	app.Commands = []*cli.Command{{Name: "say", Action: func(c *cli.Context) error {
		console.PrintNext(c.App.Writer, "etcdha member remove %s", text.Quote(evil))
		_, err := console.DataWriter(c.App.Writer).Write([]byte(evil))
		return err
	}}}
	if err := runApp(t.Context(), app, []string{"etcdha", "say"}); err != nil {
		t.Fatal(err)
	}
	if want := "\nnext  etcdha member remove $'\\x1b]0;owned\\a m\\u202e1'\n" + evil; stdout.String() != want {
		t.Errorf("printed %q, want %q", stdout.String(), want)
	}
}

// A name stays in one cell of one row, whatever characters it has.
func TestNamesInTables(t *testing.T) {
	const name = "m1\n  m2\thealthy\u202e"
	listed := membership.Listed{ID: 1, Name: name}
	o := &membership.Observation{Members: []membership.Member{{Listed: listed}}}
	var out bytes.Buffer
	printMemberTable(&out, o)
	if rows := strings.Split(out.String(), "\n"); len(rows) != 3 || !strings.HasPrefix(rows[1], `  m1\n  m2\thealthy\u202e  1 `) {
		t.Errorf("the table is\n%s", out.String())
	}
	if label := o.Label(1); label != `m1\n  m2\thealthy\u202e` {
		t.Errorf("the label is %q", label)
	}
	if row := memberRows([]membership.Listed{listed})[0]; row[2] != name {
		t.Errorf("the cell of etcdctl's list is %q", row[2])
	}
}
