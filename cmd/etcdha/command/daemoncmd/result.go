package daemoncmd

import (
	"context"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/internal/fail"
)

// onceResult is the JSON output of daemon --once.
type onceResult struct {
	option.Outcome
	Job  string      `json:"job"`
	Runs []runResult `json:"runs"` // in order of completion
}

type runResult struct {
	option.Outcome
	Cluster string  `json:"cluster"`
	ID      string  `json:"id,omitempty"` // ID of the backup, for the snapshot job
	Summary string  `json:"summary,omitempty"`
	Seconds float64 `json:"seconds"`
	Skipped bool    `json:"skipped,omitempty"` // see --no-overlap
}

func runWithResult(ctx context.Context, c *cmdline.Call, o *daemonOptions) error {
	if !o.format.ForPeople() && !c.IsSet(cmdline.OnceFlag) {
		return fail.WithHint(fail.Usagef("--write-out requires --once"), "for a log in JSON, use --log-format json")
	}
	o.result = onceResult{Job: o.once, Runs: []runResult{}}
	return o.format.PrintResult(c, &o.result, func() error { return runDaemon(ctx, c, o) })
}

func (r *onceResult) add(c *cmdline.Call, run daemon.Outcome) {
	r.Runs = append(r.Runs, runResult{
		Outcome: option.NewOutcome(c, run.Err), Cluster: run.Cluster, ID: run.Backup, Summary: run.Summary, Skipped: run.IsSkipped,
		Seconds: max(run.Took, 0).Seconds(), // the duration of an interrupted run is negative
	})
}
