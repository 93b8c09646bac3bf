package cronjobs

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// leaderless sets the times of the day at which the member on this host has no leader.
func (w *world) leaderless(times ...string) {
	w.member = func() (*LocalMember, error) {
		m := &LocalMember{ID: 7, Name: "m1", Leader: 9}
		clock := time.Now().UTC().Format(time.TimeOnly)
		for i := 0; i < len(times); i += 2 {
			if times[i] <= clock && clock < times[i+1] {
				m.Leader = 0
			}
		}
		return m, nil
	}
}

// watched returns a cluster with a member on this host and without jobs.
func watched() config.Cluster {
	c := named("c")
	c.Local = "https://127.0.0.1:2379"
	return c
}

// saved returns the times of the emergency backups.
func (w *world) saved() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var times []string
	for _, b := range w.emergencies {
		times = append(times, b.Started.UTC().Format(time.TimeOnly))
	}
	return times
}

// After a minute without a leader, the member is backed up, then every hour, with events. They and the page say that quorum is
// lost, and the page stops to do so as soon as there is a leader again.
func TestOutage(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.leaderless("09:00:00", "11:30:00")
		w.quorum = func() bool {
			m, _ := w.member()
			return m.Leader != 0
		}
		w.ballot("c") // no instance is active, and none has to be
		n := w.start("a", watched())
		w.until("09:00:59")
		if s := n.of("c"); s.Emergency != nil || s.Quorum {
			t.Errorf("before a minute: quorum %t, emergency %+v", s.Quorum, s.Emergency)
		}
		w.until("09:01:01")
		s := n.of("c")
		if s.Emergency == nil {
			w.t.Fatalf("got no emergency after a minute, want one")
		}
		expect.Equal(t, "emergency backup", s.Emergency.Backup, "e1")
		expect.Equal(t, "saved member", s.Emergency.Member, "m1")
		expect.Equal(t, "start of the emergency", s.Emergency.Since.UTC().Format(time.TimeOnly), "09:00:00")
		if len(s.Troubles) != 1 {
			w.t.Fatalf("got %d troubles, want 1: %+v", len(s.Troubles), s.Troubles)
		}
		expect.Equal(t, "error of the first trouble", s.Troubles[0].Err, "quorum is lost; m1 was backed up as e1")
		expect.Equal(t, "subject of the first trouble", s.Troubles[0].What, "emergency")
		w.until("11:29:59")
		if s := n.of("c"); s.Emergency == nil || s.Quorum {
			t.Errorf("during the outage: quorum %t, emergency %+v", s.Quorum, s.Emergency)
		}
		w.until("11:30:06")
		if s := n.of("c"); s.Emergency != nil || !s.Quorum {
			t.Errorf("right after the outage: quorum %t, emergency %+v", s.Quorum, s.Emergency)
		}
		w.until("12:30:00")
		n.stop()
		if n := len(w.looks["c"]); n < 220 || n > 230 { // in as many minutes
			t.Errorf("the stores were listed %d times", n)
		}
		w.same("backups", w.saved(), []string{"09:01:00", "10:01:00", "11:01:00"})
		w.same("told", w.told(), []string{
			"08:55:10 a failure: c: no instance runs the jobs: no instance holds the election lock",
			"09:01:00 a emergency: c: quorum is lost",
			"09:01:00 a notice: c: saved an emergency backup from m1: e1",
			"11:31:00 a recovery: c: the outage of member m1 is over"})
		if since := w.events[len(w.events)-1].Since.UTC().Format(time.TimeOnly); since != "09:00:00" {
			t.Errorf("recovered from %s on", since)
		}
	})
}

// An election is not an outage, and a leader for a moment does not end one. The next outage gets its own
// backup.
func TestBriefLeaderDoesNotEndAnOutage(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.leaderless("08:55:00", "08:55:55", "08:56:05", "08:57:00", // two elections
			"09:00:00", "09:10:00", "09:10:30", "09:20:00", // one outage
			"09:25:00", "09:27:00") // another one
		n := w.start("a", watched())
		w.until("09:40:00")
		n.stop()
		w.same("backups", w.saved(), []string{"09:01:00", "09:26:00"})
	})
}

// An instance that restarts during an outage continues the schedule of emergency backups.
func TestRestartDuringOutage(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.leaderless("09:00:00", "13:00:00")
		n := w.start("a", watched())
		w.until("09:20:00")
		n.kill()
		n = w.start("a", watched())
		w.until("09:30:00")
		if e := n.of("c").Emergency; e == nil || e.Backup != "e1" {
			t.Errorf("emergency: %+v", e)
		}
		w.until("10:30:00")
		n.stop()
		w.until("12:00:00") // more than an hour after the last one
		n = w.start("a", watched())
		w.until("12:30:00")
		n.stop()
		w.same("backups", w.saved(), []string{"09:01:00", "10:01:00", "12:01:00"})
	})
}

// A missing answer says nothing about the leader, and a short silence does not interrupt the count. After a
// long silence, the count starts again.
func TestMemberDoesNotAnswer(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.leaderless("09:00:00", "09:20:00", "10:00:00", "10:00:30")
		says := w.member
		w.member = func() (*LocalMember, error) {
			switch clock := time.Now().UTC().Format(time.TimeOnly); {
			case "09:00:20" <= clock && clock < "09:05:00", clock >= "10:00:30":
				return nil, errors.New("connection refused")
			}
			return says()
		}
		n := w.start("a", watched())
		w.until("10:30:00")
		n.stop()
		w.same("backups", w.saved(), []string{"09:06:00"})
	})
}

// If the member is replaced on another host, its outage ends.
func TestMemberReplacedDuringOutage(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.leaderless("09:00:00", "09:20:00")
		says := w.member
		w.member = func() (*LocalMember, error) {
			if time.Now().UTC().Format(time.TimeOnly) >= "09:10:00" {
				return nil, errors.New("connection refused")
			}
			return says()
		}
		n := w.start("a", watched())
		w.until("09:14:00") // it may be restarted
		if n.of("c").Emergency == nil {
			t.Error("it is over after four minutes of silence")
		}
		w.until("09:16:00")
		if e := n.of("c").Emergency; e != nil {
			t.Errorf("emergency: %+v", e)
		}
		n.stop()
		if got := w.told(); got[len(got)-1] != "09:15:00 a recovery: c: the outage of member m1 is over" {
			t.Errorf("told: %q", got)
		}
	})
}

// A failed backup is tried again. There is one event for the failure, and one for the success.
func TestEmergencyBackupFails(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.leaderless("09:00:00", "09:30:00")
		var tries []string
		w.save = func(context.Context) (string, error) {
			tries = append(tries, time.Now().UTC().Format(time.TimeOnly))
			if len(tries) < 4 {
				return "", fail.WithHint(errors.New("store is down"), "look after it")
			}
			return "e1", nil
		}
		n := w.start("a", watched())
		w.until("09:01:15")
		if got := n.of("c").Troubles[0]; got.Err != "back up member m1: store is down" || got.Hint.Text != "look after it" {
			t.Errorf("trouble: %+v", got)
		}
		w.until("09:29:00")
		n.stop()
		w.same("tries", tries, []string{"09:01:00", "09:01:10", "09:01:30", "09:02:10"})
		w.same("told", w.told(), []string{
			"09:01:00 a emergency: c: member m1 has no leader",
			"09:01:00 a emergency: c: member m1 has no leader, and the emergency backup from m1 failed",
			"09:02:10 a notice: c: saved an emergency backup from m1: e1"})
	})
}

// An emergency backup also gets the grace period when the daemon ends.
func TestEndDuringEmergencyBackup(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.leaderless("09:00:00", "09:30:00")
		w.save = func(ctx context.Context) (string, error) {
			_, err := takes(20*time.Second)(ctx, "", Run{})
			return "e1", err
		}
		n := w.start("a", watched())
		w.until("09:01:10")
		n.stop()
		if clock := time.Now().UTC().Format(time.TimeOnly); clock != "09:01:20" || len(w.events) != 2 {
			t.Errorf("the end was at %s, told %q", clock, w.told())
		}
	})
}

// A change of the configuration during an outage does not affect the outage.
func TestReloadDuringOutage(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.leaderless("09:00:00", "09:40:00")
		n := w.start("a", watched())
		w.until("09:20:00")
		if err := n.configure(func(f *config.File) { f.SpoolDir = "/elsewhere" }); err != nil {
			t.Fatal(err)
		}
		e := n.of("c").Emergency
		if e == nil {
			w.t.Fatalf("got no emergency after the reload, want the earlier one")
		}
		expect.Equal(t, "emergency backup", e.Backup, "e1")
		expect.Equal(t, "start of the emergency", e.Since.UTC().Format(time.TimeOnly), "09:00:00")
		w.until("10:00:00")
		n.stop()
		w.same("backups", w.saved(), []string{"09:01:00"})
		w.same("told", w.told()[2:], []string{"09:41:00 a recovery: c: the outage of member m1 is over"})
	})
}

// An outage is over when the member on this host turns out to be of another cluster.
func TestOutageOfAnotherCluster(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.leaderless("09:00:00", "13:00:00")
		leaderless := w.member
		w.member = func() (*LocalMember, error) {
			if time.Now().UTC().Format(time.TimeOnly) >= "09:02:00" {
				return nil, nil
			}
			return leaderless()
		}
		n := w.start("a", watched())
		w.until("09:01:30")
		if n.of("c").Emergency == nil {
			t.Error("no emergency")
		}
		w.until("12:00:00")
		if e := n.of("c").Emergency; e != nil {
			t.Errorf("emergency: %+v", e)
		}
		n.stop()
		w.same("backups", w.saved(), []string{"09:01:00"})
	})
}

// Sequences of answers, and the outages that follow from them.
func TestOutageRules(t *testing.T) {
	start := time.Date(2026, 3, 10, 9, 0, 0, 0, time.UTC)
	for name, test := range map[string]struct {
		answers string // one each 20 s: L with a leader, - without; for another member ! and ?
		want    string // B began, E ended
		fresh   bool
	}{
		"a minute without":                {"---" + "-", "...B", false},
		"a moment of a leader":            {"---L----", ".......B", false},
		"it ends after a minute":          {"----LLLL", "...B...E", true},
		"not after less":                  {"----LLL----LLLL", "...B..........E", true},
		"two of them":                     {"----LLLL----LLLL", "...B...E...B...E", true},
		"leader all the time":             {"LLLLLLLL", "........", true},
		"another member":                  {"---?-??????", "........B..", false},
		"another member during an outage": {"-----??????", "...B.E..B..", false},
		"another one that has a leader":   {"-----!!!!", "...B.E...", true},
		"a leader for long makes fresh":   {"LLLL----", ".......B", true},
		"a leader for a moment does not":  {"LLL----", "......B", false},
	} {
		var o outage
		got := ""
		for i, a := range test.answers {
			m := LocalMember{ID: 1}
			switch a {
			case 'L':
				m.Leader = 2
			case '!':
				m.ID, m.Leader = 3, 2
			case '?':
				m.ID = 3
			}
			began, ended := o.update(&m, start.Add(time.Duration(i)*20*time.Second))
			switch {
			case began:
				got += "B"
			case ended:
				got += "E"
			default:
				got += "."
			}
		}
		if got != test.want || o.hadStableLeader != test.fresh {
			t.Errorf("%s: %s gives %s fresh=%t, want %s fresh=%t", name, test.answers, got, o.hadStableLeader, test.want, test.fresh)
		}
	}
}
