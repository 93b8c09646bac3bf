package option

import (
	"io"
	"os"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

// NewSession returns a session for running steps on other hosts over ssh.
func NewSession(c *cmdline.Call) (*remote.Session, error) {
	self, err := os.Executable()
	return &remote.Session{
		Program: remote.Program{File: self, Argument: cmdline.RecoverHost, Version: "etcdha " + c.Version},
		Holder:  remote.Holder{Operator: cmdline.Operator(), Since: cmdline.Now(), Command: c.Name},
		IsHere:  host.IsNamed,
	}, err
}

// PrintUnfinished prints a warning for each unfinished operation, including the operation that the current command resumes.
func PrintUnfinished(c *cmdline.Call, w io.Writer, found []membership.Finding) {
	for _, f := range AddToRemedies(c, found) {
		console.Printf(w, "  %s  %s\n", console.Paint(w, console.Yellow, "warn"), f.Text)
		console.PrintIndented(w, "        ", f.Remedy)
	}
	if len(found) > 0 {
		console.Printf(w, "\n")
	}
}
