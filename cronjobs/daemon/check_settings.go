package daemon

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage/seal"
)

// warn adds a warning. A warning does not fail the check, because the setting may be intentional.
func (t *Checked) warn(name, format string, args ...any) {
	warning := advice.Hintf(format, args...)
	t.Checks = append(t.Checks, snapshot.Check{
		Name: name, Verdict: snapshot.NotComparable, Detail: "warning: " + warning.Text, Hint: warning,
	})
}

// warnOfMissingSettings warns about settings that the user has probably forgotten.
func (t *Checked) warnOfMissingSettings(f *config.File, c config.Cluster) {
	if !hasAlerting(f, c) {
		t.warn("alerts", "%v: %s", errNoAlerting, fail.Hint(errNoAlerting))
	}

	onlyForeign := c.Has(jobname.VerifyForeign) && !c.Has(jobname.Snapshot)
	isUndecided := !c.Encryption.Encrypts() && !c.Encryption.AllowsPlain
	if isUndecided && len(c.Encryption.IdentityFiles) > 0 && !onlyForeign {
		t.warn("encryption", "identityFiles is set, but not recipients: backups are not encrypted")
	}

	for _, j := range c.Jobs {
		if err := schedule.Doubt(j.Spec); err != nil {
			t.warn("jobs", "%s: %v; %s", j.Name, err, fail.Hint(err))
		}
	}
	if !c.Has(jobname.Snapshot) && !onlyForeign {
		t.warn("jobs", "the snapshot job has no schedule: no backups are taken")
	}

	hasRules := slices.ContainsFunc(c.Stores, func(s config.Store) bool { return c.KeepIn(s.Name).Check() == nil })
	if hasRules && !c.Has(jobname.Prune) {
		t.warn("jobs", "keep is set, but the prune job has no schedule: old backups are never removed")
	}
	if c.Has(jobname.Prune) && !c.Has(jobname.Verify) && !c.Has(jobname.Rehearse) {
		t.warn("jobs", "the verify and rehearse jobs have no schedule, so backups are never re-verified; "+
			"prune keeps emergency backups until you verify a backup")
	}
}

// PlainBuckets returns an error for each bucket that would refuse the backups of a cluster because they are unencrypted. It needs
// no keys, and no access to the stores.
func PlainBuckets(c config.Cluster) (refused []error) {
	if !c.Saves() || c.Encryption.Encrypts() {
		return nil
	}

	for _, s := range c.Stores {
		if err := snapshot.CheckPlainURL(s.URL, seal.Options{AllowsPlain: c.Encryption.AllowsPlain}); err != nil {
			refused = append(refused, fmt.Errorf("store %s: %w", s.Name, err))
		}
	}
	return refused
}

// addRefusals adds a failure for each store that takes no unencrypted backups.
func (t *Checked) addRefusals(refused []error) {
	for _, err := range refused {
		t.add("encryption", "", errors.New(err.Error())) // the hint has several lines, so it is printed after the checks
		t.Hint = fail.Hint(err)
	}
}

// checkCapture reports which stores receive the captured changes, and warns about inconsistent settings.
func (t *Checked) checkCapture(c config.Cluster) {
	if len(c.Capture) == 0 {
		if slices.ContainsFunc(c.Stores, func(s config.Store) bool { return c.KeepIn(s.Name).Moments > 0 }) {
			t.warn("capture", "keep.moments is set, but capture is off: every backup in the keep.moments period is kept, "+
				"but the changes between backups are not recorded")
		}
		return
	}

	t.add("capture", "the active daemon saves every etcd change in "+strings.Join(c.Capture, ", ")+
		"; --once and CronJobs do not capture changes", nil)
	if !c.Has(jobname.Prune) {
		t.warn("capture", "the prune job has no schedule: captured changes are never removed")
	}
}

// checkAuditSkips adds a failure for each unknown check ID in the audit's skip setting.
func (t *Checked) checkAuditSkips(c config.Cluster) {
	for id := range c.Audit.Skip {
		if !slices.ContainsFunc(audit.Checks(), func(known audit.Check) bool { return known.ID == id }) {
			err := fmt.Errorf("skip: unknown check %q", id)
			t.add("audit", "", fail.WithHint(err, "see all checks: %s", advice.Command("etcdha audit explain")))
		}
	}
}

// warnOfDuplicateClusters warns if two configured clusters are the same etcd cluster. That happens when endpoints are copied by mistake,
// and it leaves the intended cluster without backups.
func warnOfDuplicateClusters(results []Checked) {
	first := make(map[string]string)
	for i := range results {
		t := &results[i]
		if t.id == "" {
			continue
		}
		if other, ok := first[t.id]; ok {
			t.warn("cluster", "this cluster has the same id as %s (%s): check the endpoints", other, t.id)
		} else {
			first[t.id] = t.Name
		}
	}
}
