package option

import (
	"cmp"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// ResultFlag returns --write-out for a command that calls [Format.PrintResult]. The flag ignores the environment,
// because scripts that set ETCDCTL_WRITE_OUT still expect text from these commands.
func (f *Format) ResultFlag() *cli.StringFlag {
	flag := f.FlagOf("`FORM` of the output: simple, json, yaml", Simple, Table, JSON, YAML)
	check := flag.Action
	flag.Value = ""
	flag.EnvVars = nil

	flag.Action = func(c *cli.Context, form string) error {
		switch Format(form) {
		case "", Fields, "protobuf": // etcdctl accepts these formats for save and restore, and prints text
			return nil
		}
		return check(c, form)
	}
	return flag
}

// Outcome has the fields that every JSON result shares.
type Outcome struct {
	Passed bool        `json:"passed"`
	DryRun bool        `json:"dryRun,omitempty"`
	Error  string      `json:"error,omitempty"`
	Hint   advice.Hint `json:"hint,omitzero"`
}

// NewOutcome returns the outcome of a command, or of a part of its work. err may be nil.
func NewOutcome(c *cmdline.Call, err error) Outcome {
	o := Outcome{Passed: err == nil, DryRun: c.DryRun}
	if err != nil {
		o.Error = err.Error()
		o.Hint = AddTypedFlags(c, fail.Hint(c.Explain(err)))
	}
	return o
}

func (o *Outcome) set(to Outcome) { *o = to }

// A Result is a pointer to a struct that embeds [Outcome].
type Result interface{ set(Outcome) }

// PrintResult calls run, which fills in result. For JSON or YAML, the text that run prints goes to stderr, and the
// result goes to stdout as one document, even if run fails.
func (f Format) PrintResult(c *cmdline.Call, result Result, run func() error) error {
	if f.ForPeople() {
		return run()
	}

	stdout := c.Stdout
	c.Stdout = c.Stderr
	err := run()

	result.set(NewOutcome(c, err))
	_, printErr := f.Print(stdout, result)
	return cmp.Or(err, printErr)
}
