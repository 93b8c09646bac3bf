package command

import (
	"bytes"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
)

// Text for people never contains control characters from names or arguments.
func TestScreen(t *testing.T) {
	var stdout bytes.Buffer
	const evil = "\x1b]0;owned\a m\u202e1"
	app := newApp("test")
	app.Writer = &stdout
	app.Commands = []*cli.Command{{Name: "say", Action: func(c *cli.Context) error {
		console.PrintNext(c.App.Writer, advice.Commandf("etcdha member remove %s", text.Quote(evil)))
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
