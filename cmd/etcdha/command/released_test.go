package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/internal/testing/released"
)

// All released commands, aliases and flags still exist, with their types, defaults and variables.
func TestReleasedCommandLine(t *testing.T) {
	var offered []string
	var list func(path string, commands []*cli.Command)
	list = func(path string, commands []*cli.Command) {
		for _, c := range commands {
			for _, name := range c.Names() {
				offered = append(offered, path+name)
			}
			for _, flag := range c.Flags {
				offered = append(offered, flagLines(path+c.Name, flag)...)
			}
			list(path+c.Name+" ", c.Subcommands)
		}
	}
	list("", newApp("test").Commands)
	released.Check(t, "testdata/released-command-line.txt", offered)
}

// flagLines has a line for each name of a flag and for each of its variables.
func flagLines(command string, flag cli.Flag) (lines []string) {
	kind := strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%T", flag), "*cli."), "Flag")
	value := ""
	if f, ok := flag.(cli.DocGenerationFlag); ok {
		value = f.GetValue()
		if kind == "String" && strings.Contains(f.GetUsage(), "`TIME`") { // cmdline.Time reads RFC 3339 too, as a TimestampFlag did
			lines = append(lines, fmt.Sprintf("%s --%s Timestamp = %q", command, flag.Names()[0], value))
		}
		for _, variable := range f.GetEnvVars() {
			lines = append(lines, fmt.Sprintf("%s --%s $%s", command, flag.Names()[0], variable))
		}
	}

	if f, ok := flag.(*cli.BoolFlag); ok { // its GetValue is always empty
		value = fmt.Sprint(f.Value)
	}
	for _, name := range flag.Names() {
		lines = append(lines, fmt.Sprintf("%s --%s %s = %q", command, name, kind, value))
	}

	if f, ok := flag.(cli.RequiredFlag); ok && f.IsRequired() {
		return nil // a flag that is now required breaks released command lines
	}
	return lines
}
