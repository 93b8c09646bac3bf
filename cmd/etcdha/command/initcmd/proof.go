package initcmd

import (
	"context"
	"slices"
	"sync"

	"github.com/etcdha/etcdha/cmd/etcdha/command/daemoncmd"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
)

// A proof tests the configuration by running the daemon's checks and jobs once, in this process.
type proof struct {
	*setup
	report func(snapshot.Check)
}

func (p proof) run(ctx context.Context) error {
	// The test includes a rehearsal, which is a trial restore. A user is waiting for it, so give it the normal priority for
	// disk space.
	ctx = diskspace.With(ctx, diskspace.Routine)
	service, err := daemoncmd.NewService(p.Call, p.config, nil)
	if err != nil {
		return err
	}
	if err := p.check(ctx, service); err != nil {
		return err
	}

	for _, job := range []jobname.Name{jobname.Snapshot, jobname.Rehearse, jobname.VerifyForeign} {
		if err := p.runJob(ctx, service.File(), job); err != nil {
			return err
		}
	}

	p.reportDiskSpace(ctx, service)
	if p.isQuiet {
		return nil
	}

	if err := service.TestWebhooks(ctx); err != nil {
		return fail.WithHint(err, "correct the webhook in %s or in its secrets file, then repeat the command", p.config)
	}
	if len(service.File().Webhooks) > 0 {
		p.report(snapshot.Check{Name: "webhook", Verdict: snapshot.Match, Detail: "accepted a test event"})
	}
	return nil
}

// check runs the daemon's checks, and reports only failures and warnings.
func (p proof) check(ctx context.Context, service *daemon.Service) error {
	results, err := service.Check(ctx)
	for _, t := range results {
		tolerateMembers(t.Checks)
		for _, check := range t.Checks {
			if check.Verdict == snapshot.Mismatch || check.Verdict == snapshot.NotComparable {
				p.report(check)
			}
		}
		if t.Checks.Err() != nil {
			err = fail.Verificationf("%s is not ready to be used", p.config)
		}
	}
	return err
}

// tolerateMembers turns the failed checks of individual members into warnings if the cluster has quorum. If the check named
// "lock" has passed, the cluster is known to have quorum. The failures are tolerated because init must be able to
// distribute new credentials while one node is down.
func tolerateMembers(checks snapshot.Checks) {
	if !slices.ContainsFunc(checks, func(c snapshot.Check) bool { return c.Name == "lock" && c.Verdict == snapshot.Match }) {
		return
	}

	for i, c := range checks {
		if c.Verdict == snapshot.Mismatch && slices.Contains([]string{"endpoints", "members", "local", "emergency"}, c.Name) {
			checks[i].Verdict = snapshot.NotComparable
			checks[i].Detail = "warning: " + c.Detail
		}
	}
}

func (p proof) runJob(ctx context.Context, f *config.File, job jobname.Name) error {
	if !slices.ContainsFunc(f.Clusters, func(c config.Cluster) bool { return c.Has(job) }) {
		return nil
	}

	service, err := daemoncmd.NewService(p.Call, p.config, &config.Run{Job: job})
	if err != nil {
		return err
	}

	var found keyChecks
	service.Jobs.OnEncryption = found.add
	defer found.each(p.report)

	stop := p.Waiting(func() string { return string(job) })
	defer stop()

	return service.Once(ctx, func(r daemon.Outcome) {
		stop()
		if r.Err == nil {
			p.report(snapshot.Check{Name: string(job), Verdict: snapshot.Match, Detail: r.Summary})
		}
	})
}

// keyChecks collects the rehearsals' checks of the encryption-at-rest keys, without duplicates. A missing key does not
// fail init, because backups without the key are better than no backups.
type keyChecks struct {
	mu     sync.Mutex
	checks snapshot.Checks
}

func (k *keyChecks) add(check snapshot.Check) {
	k.mu.Lock()
	defer k.mu.Unlock()

	check.Seconds = 0
	isSame := func(c snapshot.Check) bool {
		return c.Name == check.Name && c.Verdict == check.Verdict && c.Detail == check.Detail
	}
	if !slices.ContainsFunc(k.checks, isSame) {
		k.checks = append(k.checks, check)
	}
}

func (k *keyChecks) each(report func(snapshot.Check)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, check := range k.checks {
		report(check)
	}
}
