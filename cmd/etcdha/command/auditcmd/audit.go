// Package auditcmd implements the commands that inspect a control plane: audit, topology and loadbalancer.
package auditcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/daemoncmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// auditOptions holds the flags of "etcdha audit".
type auditOptions struct {
	only, skip cli.StringSlice // values of --only (ID) and --skip (ID=REASON)
	failOn     string
	all        bool
	form       option.Format
	sources    auditSources
}

// Command returns the "etcdha audit" command.
func Command() *cli.Command {
	o := new(auditOptions)
	return &cli.Command{
		Name:  "audit",
		Usage: "check whether the control plane is highly available",
		UsageText: `etcdha audit
etcdha audit --fail-on warn
etcdha audit --skip nodes-zones=one-rack`,
		Description: `The audit inspects the Kubernetes API, etcd, the backups, and the processes and kubeconfigs
of this host. It changes nothing. A check that lacks information does not pass, and reports
what is missing. The audit also shows what stops if a node fails.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringSliceFlag{Name: "only", Destination: &o.only, Usage: "run only the check `ID`; may be repeated"},
			&cli.StringSliceFlag{Name: "skip", Destination: &o.skip, Usage: "`ID=REASON`: skip a check; may be repeated"},
			&cli.StringFlag{
				Name:        "fail-on",
				Destination: &o.failOn,
				Action:      cmdline.OneOf("fail-on", audit.Warning.String(), audit.Failed.String()),
				Usage:       "exit with code 13 if any check's result is `VERDICT` (warn or fail) or worse, or if no check could run",
			},
			&cli.BoolFlag{Name: "all", Destination: &o.all, Usage: "show the checks that passed, too"},
			o.form.FlagOf("`FORM` of the output: simple, json, yaml, markdown, junit",
				option.Simple, option.Table, option.JSON, option.YAML, formMarkdown, formJUnit),
		}, o.sources.flags()),
		Action:      cmdline.Action(runAudit, o),
		Subcommands: []*cli.Command{explainCommand()},
	}
}

func runAudit(ctx context.Context, c *cmdline.Call, o *auditOptions) error {
	skip, err := o.skipReasons()
	if err != nil {
		return err
	}

	options, done, err := o.sources.open(ctx, c)
	if err != nil {
		return err
	}
	defer done()
	options.Only = o.only.Value()
	options.Skip = skip

	waitForVerdict := daemoncmd.StartVerdict(ctx, c, o.sources.store.Settings, o.sources.timeout)
	report, err := audit.Run(ctx, options)
	if err != nil {
		return err
	}

	for _, r := range report.Results {
		for i := range r.Findings {
			f := &r.Findings[i]
			f.Remedy = option.AddTypedFlags(c, f.Remedy)
			f.Commands = f.Remedy.Commands
		}
	}

	if err := printAudit(c, o, auditJSON{report, waitForVerdict()}); err != nil {
		return err
	}

	return o.checkFailOn(report)
}

// skipReasons parses the --skip flags into a map from check id to reason.
func (o *auditOptions) skipReasons() (map[string]string, error) {
	reasons := make(map[string]string)
	for _, skip := range o.skip.Value() {
		id, reason, _ := strings.Cut(skip, "=")
		if cmdline.IsBlank(id) || cmdline.IsBlank(reason) {
			return nil, fail.WithHint(fail.Usagef("--skip %q needs a reason", skip), "for example --skip nodes-zones='one rack'")
		}
		reasons[id] = reason
	}
	return reasons, nil
}

// checkFailOn applies --fail-on. If the flag is set, it returns an error when a verdict reaches that level, or when no
// check could run.
func (o *auditOptions) checkFailOn(report *audit.Report) error {
	limit := audit.Failed
	switch o.failOn {
	case "":
		return nil
	case audit.Warning.String():
		limit = audit.Warning
	}

	var found, checked int
	for _, r := range report.Results {
		if r.Verdict >= limit {
			found++
		}
		if r.Verdict != audit.Skipped && r.Verdict != audit.NotChecked {
			checked++
		}
	}

	switch {
	case checked == 0 && report.Worst() == audit.NotChecked: // for example, because a token has expired
		return fail.As(fail.ErrFindings, errors.New("no check could be run"))
	case found == 0:
		return nil
	}
	return fail.As(fail.ErrFindings, fmt.Errorf("%d of %d checks did not pass", found, len(report.Results)))
}

func explainCommand() *cli.Command {
	return &cli.Command{
		Name:  "explain",
		Usage: "explain a check, or list all checks",
		UsageText: `etcdha audit explain
etcdha audit explain backup-rehearsed`,
		ArgsUsage: "[ID]",
		Action:    cmdline.Action(explain, struct{}{}),
	}
}

func explain(_ context.Context, c *cmdline.Call, _ struct{}) error {
	checks := audit.Checks()
	if len(c.Args) == 0 {
		tab := console.NewColumns(c.Stdout)
		for _, check := range checks {
			console.PrintRow(tab, check.ID, check.Title)
		}
		return tab.Flush()
	}

	id, err := c.OneArg("the ID of a check")
	if err != nil {
		return err
	}

	i := slices.IndexFunc(checks, func(check audit.Check) bool { return check.ID == id })
	if i < 0 {
		return fail.WithHint(fail.Usagef("unknown check %q", id), "%s", advice.Command("etcdha audit explain"))
	}

	fmt.Fprintf(c.Stdout, "%s (%s)\n\nPasses if %s.\n\n%s\n", id, checks[i].Topic, checks[i].Title, checks[i].Why)
	return nil
}
