package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/internal/testing/golden"
)

// Scripts rely on the commands, aliases and flags, with their types, defaults and variables.
func TestReleasedCommandLine(t *testing.T) {
	var lines []string
	var list func(path string, commands []*cli.Command)
	list = func(path string, commands []*cli.Command) {
		for _, c := range commands {
			if c.Hidden {
				continue
			}

			for _, name := range c.Names() {
				lines = append(lines, path+name)
			}
			for _, flag := range c.Flags {
				lines = append(lines, path+c.Name+" "+describeFlag(flag))
			}
			list(path+c.Name+" ", c.Subcommands)
		}
	}
	list("", newApp("test").Commands)
	golden.Check(t, "testdata/released-command-line.txt", lines)
}

// describeFlag returns the names, the type, the default and the variables of a flag.
func describeFlag(flag cli.Flag) string {
	documented := flag.(cli.DocGenerationFlag)
	kind := strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%T", flag), "*cli."), "Flag")

	value := documented.GetValue()
	if f, ok := flag.(*cli.BoolFlag); ok { // its GetValue is always empty
		value = fmt.Sprint(f.Value)
	}

	text := fmt.Sprintf("--%s %s = %q", strings.Join(flag.Names(), " --"), kind, value)
	for _, variable := range documented.GetEnvVars() {
		text += " $" + variable
	}
	if flag.(cli.RequiredFlag).IsRequired() {
		text += " required"
	}
	return text
}
