package status_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/statustest"
)

// Each situation has a reason with the right level, and with the words that people would search for.
func TestSituations(t *testing.T) {
	for _, s := range statustest.Situations {
		t.Run(s.Name, func(t *testing.T) {
			v := status.Judge(s.Cluster("production"), statustest.Now)
			if v.Level != s.Level {
				t.Errorf("it is judged as %s, want %s: %+v", v.Level, s.Level, v.Reasons)
			}
			told := v.Headline
			for _, r := range v.Reasons {
				told += "\n" + r.Text
			}
			if !strings.Contains(told, s.Words) {
				t.Errorf("no reason contains %q:\n%s", s.Words, told)
			}
			if len(v.Reasons) > 0 && !strings.HasPrefix(v.Causes[0].Text, v.Headline) {
				t.Errorf("the headline %q is not the worst cause, %q", v.Headline, v.Causes[0].Text)
			}
			for i, r := range v.Reasons[min(1, len(v.Reasons)):] {
				if r.Level > v.Reasons[i].Level {
					t.Errorf("%q is worse than the reason before it", r.Text)
				}
			}
		})
	}
}

// Several symptoms of one problem lead to one reason.
func TestOneReasonPerProblem(t *testing.T) {
	for _, name := range []string{
		"no backup", "all damaged", "rehearsal overdue", "stale", "store stale", "store never read", "one store down", "store behind",
		"certificate near", "near quota", "at quota", "alarm", "job failing", "job overdue", "verification failed",
		"verification interrupted", "nobody active", "nothing scheduled", "all stores down", "unreachable",
	} {
		if v := status.Judge(statustest.In(name, "production"), statustest.Now); len(v.Reasons) != 1 {
			t.Errorf("%s: %d reasons: %+v", name, len(v.Reasons), v.Reasons)
		}
	}
}

func TestHeadlineIsTheWorstReason(t *testing.T) {
	c := statustest.In("quorum lost", "production")
	c.Certificates[0].Expires = statustest.Now.Add(20 * 24 * time.Hour)
	v := status.Judge(c, statustest.Now)
	if want := "quorum is lost"; !strings.HasPrefix(v.Headline, want) {
		t.Errorf("got the headline %q, want the prefix %q", v.Headline, want)
	}
	if len(v.Reasons) != 5 {
		t.Fatalf("got %d reasons, want 5: %+v", len(v.Reasons), v.Reasons)
	}
	if v.Reasons[0].Hint.IsZero() {
		t.Errorf("the first reason has no hint: %+v", v.Reasons[0])
	}
	expect.Contains(t, v.Reasons[4].Text, "certificate")
}

func TestCaptureWithoutADaemonIsNotSafe(t *testing.T) {
	for active, want := range map[string]status.Level{"cp1": status.Safe, "": status.Warning} {
		c := statustest.In("captured", "production")
		c.Here, c.Active = false, active
		c.Captures = []status.Capture{{Store: c.Stores[0].Name}}
		c.Stores[0].Log.Read, c.Stores[0].Log.Until = statustest.Now, statustest.Now.Add(-100*time.Second)

		expect.Equal(t, "level with the active daemon "+active, status.Judge(c, statustest.Now).Level, want)
	}
}

// Quorum and emergencies are judged even without a finding about them.
func TestQuorumLossAndEmergencyAreReportedWithoutAFinding(t *testing.T) {
	for want, happens := range map[string]func(*status.Cluster){
		"danger: m1 has had no leader for 2 minutes, and its data has not been backed up yet": func(c *status.Cluster) {
			c.Emergency = &status.Emergency{Member: "m1", Since: statustest.Now.Add(-2 * time.Minute)}
		},
		"danger: quorum is lost": func(c *status.Cluster) { c.Quorum, c.Margin = false, -1 },
		"warning: the cluster has quorum, but too few members appear healthy": func(c *status.Cluster) { c.Margin = -1 },
		"warning: m3 is not healthy": func(c *status.Cluster) {
			c.Members[2].Healthy, c.Members[2].Err = false, "refused"
		},
		"danger: no store can be read (s3)": func(c *status.Cluster) {
			c.Stores = []status.Store{{Name: "s3", Err: "denied"}}
		},
		"warning: no backup has been re-verified in the last 9 days": longUnverified,
		"warning: snapshot failed 21 minutes ago": func(c *status.Cluster) {
			c.Jobs[0].Last.Passed, c.Jobs[0].Last.Error = false, "the spool is full"
		},
		"safe: can restore to 21 minutes ago, proven by a rehearsal 12 hours ago, can lose 1 member": func(c *status.Cluster) {
			c.Jobs[6].Last.Passed = false // the state of the members decides instead
			c.Findings = []status.Finding{{Severity: "notice", Code: "db-fragmented", Member: "m1", Text: "free pages"}}
		},
	} {
		c := statustest.Healthy("production")
		happens(&c)
		v := status.Judge(c, statustest.Now)
		if got := v.Level.String() + ": " + v.Headline; got != want || len(v.Reasons) > 1 {
			t.Errorf("%q, want %q; %v", got, want, v.Reasons)
		}
	}
}

// longUnverified makes all proofs nine days old, which is older than the job allows.
func longUnverified(c *status.Cluster) {
	old := statustest.Now.Add(-9 * 24 * time.Hour)
	for i := range c.Stores {
		for k := range c.Stores[i].Backups {
			b := &c.Stores[i].Backups[k]
			b.Rung, b.Verified, b.Rehearsed = status.Verified, old, time.Time{}
		}
	}
	c.Job(jobname.Verify).Expected = old.Add(time.Hour)
	c.Jobs = slices.DeleteFunc(c.Jobs, func(j status.Job) bool { return j.Name == jobname.Rehearse })
}

func TestSafeHeadline(t *testing.T) {
	v := status.Judge(statustest.Healthy("production"), statustest.Now)
	want := "can restore to 21 minutes ago, proven by a rehearsal 12 hours ago, can lose 1 member"
	if v.Headline != want || len(v.Reasons) != 0 {
		t.Errorf("%q, want %q; %v", v.Headline, want, v.Reasons)
	}
}

// In the first week of a cluster, a weekly job without a run is not a problem.
func TestNewCluster(t *testing.T) {
	c := statustest.Healthy("production")
	for i := range c.Stores {
		b := c.Stores[i].Backups
		c.Stores[i].Backups = b[len(b)-1:]
	}
	c.Since = statustest.Now.Add(-2 * time.Hour)
	for i := range c.Jobs[1:] {
		c.Jobs[i+1].Last = nil
	}
	if v := status.Judge(c, statustest.Now); v.Level != status.Safe {
		t.Errorf("%s: %v", v.Level, v.Reasons)
	}
}

// If a backup is damaged in one store, the other store is suggested for a restore.
func TestUndamagedCopy(t *testing.T) {
	c := statustest.Healthy("production")
	for i := range c.Stores[0].Backups {
		c.Stores[0].Backups[i].Rung = status.Failed
	}
	latest := c.Latest(status.Listed)
	if latest == nil || latest != &c.Stores[1].Backups[len(c.Stores[1].Backups)-1] {
		t.Fatalf("the latest one is %v", latest)
	}
	if v := status.Judge(c, statustest.Now); strings.Contains(v.Headline, "no backup can be restored") {
		t.Errorf("%s: %v", v.Level, v.Reasons)
	}
}

// Every suggested command works while a daemon is active.
func TestHintsWorkBesideDaemon(t *testing.T) {
	for situation, command := range map[string]string{
		"no backup": "etcdha daemon --once snapshot", "overdue": "etcdha daemon --once snapshot", "store behind": "etcdha daemon --once snapshot",
		"job overdue": "etcdha member defrag", "verification failed": "etcdha daemon --once verify-sample",
	} {
		v := status.Judge(statustest.In(situation, "production"), statustest.Now)
		if hint := v.Reasons[0].Hint; !strings.Contains(hint.Text, command) {
			t.Errorf("%s: the hint is %q", situation, hint)
		}
	}
}

// If nothing was observed since the start although there was enough time, the state is not safe.
func TestNothingObservedSinceStart(t *testing.T) {
	c := statustest.In("fresh start", "production")
	if v := status.Judge(c, c.Since.Add(status.Stale)); v.Level != status.Warning {
		t.Errorf("at the start: %v", v.Reasons)
	}
	v := status.Judge(c, c.Since.Add(status.Stale+time.Second))
	if v.Level != status.Danger || v.Headline != "the members have not been checked since the daemon started" {
		t.Errorf("later: %v", v.Reasons)
	}
}

// Without quorum, no instance can become active. An instance that has just started judges this like one that
// has run for a week.
func TestEmergencyAfterRestart(t *testing.T) {
	old := statustest.In("quorum lost", "production")
	old.Active, old.Here, old.Inactive = "", false, statustest.Now.Add(-3*time.Minute)
	young := old
	young.Since = statustest.Now.Add(-time.Minute)
	want, got := status.Judge(old, statustest.Now), status.Judge(young, statustest.Now)
	nobody := func(r status.Reason) bool {
		return strings.HasPrefix(r.Text, "no daemon is running this cluster's jobs")
	}
	if i := slices.IndexFunc(want.Reasons, nobody); i < 0 || want.Reasons[i].Level != status.Danger {
		t.Errorf("the old instance: %+v", want.Reasons)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("verdict of the new instance (-want +got):\n%s", diff)
	}
}

// If a member is cut off from a cluster that has quorum, neither a restore nor another member is suggested.
func TestMemberCutOff(t *testing.T) {
	want := "the other members have a quorum, so this member is cut off from them: " +
		"check the network between the members, and their peer certificates\n" +
		"to see the cause, and what to do: etcdha member status"
	if got := status.Judge(statustest.In("cut off", "production"), statustest.Now).Reasons[0].Hint.Text; got != want {
		t.Errorf("the hint is %q", got)
	}
}

// While quorum is lost, that is the first reason, and no command is suggested that would wait for quorum.
func TestHintsNeedNoQuorumWhileItIsLost(t *testing.T) {
	c := statustest.In("overdue", "production")
	lost := statustest.In("quorum lost", "production")
	c.Quorum, c.Margin, c.Members, c.Findings, c.Emergency = false, -1, lost.Members, lost.Findings, lost.Emergency
	c.Active, c.Here, c.Inactive = "", false, statustest.Now.Add(-3*time.Minute)
	c.Job(jobname.Defrag).Last.Slot = c.Job(jobname.Defrag).Expected.Add(-7 * 24 * time.Hour)
	v := status.Judge(c, statustest.Now)
	if !strings.HasPrefix(v.Headline, "quorum is lost") || len(v.Reasons) < 6 {
		t.Errorf("%q, %+v", v.Headline, v.Reasons)
	}
	for _, r := range v.Reasons {
		for _, command := range []string{"daemon --once", "member defrag", "member replace", "etcdha compact"} {
			if strings.Contains(r.Hint.Text, command) {
				t.Errorf("%s: %s", r.Text, r.Hint)
			}
		}
	}
}

// Members that were last seen long ago may be healthy again: nothing is suggested for them.
func TestStaleObservationIsOnlyReportedAsStale(t *testing.T) {
	for _, situation := range []string{"quorum lost", "two clusters", "alarm", "at quota"} {
		c := statustest.In(situation, "production")
		c.Emergency, c.Observed = nil, statustest.Now.Add(-6*time.Minute)
		if v := status.Judge(c, statustest.Now); len(v.Reasons) != 1 || v.Headline != "the members were last checked 6 minutes ago" {
			t.Errorf("%s: %+v", situation, v.Reasons)
		}
	}
}

// An emergency backup is never the latest one, because it needs a decision before a restore.
func TestEmergencyBackupIsNotLatest(t *testing.T) {
	c := statustest.In("quorum lost", "production")
	if latest := c.Latest(status.Listed); latest.Emergency || !latest.Started.Equal(statustest.Now.Truncate(time.Hour).Add(2*time.Minute)) {
		t.Errorf("the latest one is %v", latest)
	}
	for i := range c.Stores {
		b := c.Stores[i].Backups
		c.Stores[i].Backups = b[len(b)-1:]
	}
	if latest := c.Latest(status.Failed); latest != nil {
		t.Errorf("the latest one is %v", latest)
	}
}

func TestFindingReplacesAlarm(t *testing.T) {
	c := statustest.In("alarm", "production")
	c.Findings = []status.Finding{
		{Severity: "critical", Code: "alarm-nospace", Member: "m1", Text: "the db of m1 has reached its quota",
			Remedy: advice.Prose("compact")},
	}
	v := status.Judge(c, statustest.Now)
	if len(v.Reasons) != 1 {
		t.Fatalf("got %d reasons, want 1: %+v", len(v.Reasons), v.Reasons)
	}
	expect.Equal(t, "headline", v.Headline, c.Findings[0].Text)
	expect.Equal(t, "hint", v.Reasons[0].Hint.Text, "compact")
}

func TestAges(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "0 seconds", time.Second: "1 second", 59 * time.Second: "59 seconds", 61 * time.Second: "1 minute", 119 * time.Minute: "119 minutes",
		2 * time.Hour: "2 hours", 47 * time.Hour: "47 hours", 48 * time.Hour: "2 days", 400 * 24 * time.Hour: "400 days",
	} {
		if got := status.Age(d); got != want {
			t.Errorf("%v is %q, want %q", d, got, want)
		}
	}
	now := statustest.Now
	past, future := status.Relative(now.Add(-time.Hour), now), status.Relative(now.Add(time.Hour), now)
	if past != "60 minutes ago" || future != "in 60 minutes" {
		t.Errorf("%q, %q", past, future)
	}
}

func TestBriefDoesNotDependOnTheText(t *testing.T) {
	const reworded = "reworded: in two. Or three, and more"
	for code, want := range map[string]string{"member-cut-off": "m1 cannot reach the leader", "unknown": reworded} {
		c := status.Cluster{}
		c.Observed, c.Quorum, c.Margin = statustest.Now, true, 1
		c.Findings = []status.Finding{{Severity: "critical", Code: code, Member: "m1", Text: reworded}}
		if got := status.Judge(c, statustest.Now).Reasons[0].Brief; got != want {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}
