package daemon

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/statustest"
	"github.com/etcdha/etcdha/storage"
)

// site has daemons with one record and one webhook.
type site struct {
	*testing.T
	now           time.Time
	hosts         []*host
	active        string
	change        func(*status.Cluster) // of a healthy cluster
	stored        []alert
	reads, writes int
	events        []notify.Event
}

type host struct {
	*site
	alerter                  *alerter
	local                    func(*status.Cluster) // what only this host sees
	isDead, noStore, isMuted bool
	reported                 []notify.Event
	repeated                 []notify.Kind
}

func newSite(t *testing.T) (s *site, cp1, cp2, cp3 *host) {
	s = &site{T: t, now: statustest.Now, active: "cp1", change: healthy}
	cp1, cp2, cp3 = s.add("cp1", "1"), s.add("cp2", "2"), s.add("cp3", "3")
	s.run(judgePeriod)
	return s, cp1, cp2, cp3
}

func healthy(*status.Cluster) {}

func in(situation string) func(*status.Cluster) {
	return statustest.Situations[slices.IndexFunc(statustest.Situations, func(s statustest.Situation) bool { return s.Name == situation })].Do
}

func (s *site) add(name, machine string) *host {
	h := &host{site: s, local: healthy}
	h.alerter = newAlerter(witness{Instance: name, Machine: machine}, h)
	s.hosts = append(s.hosts, h)
	return h
}

func (h *host) restart() {
	h.alerter = newAlerter(witness{Instance: h.alerter.self.Instance, Machine: h.alerter.self.Machine}, h)
}

func (h *host) Repeat(e notify.Event) { h.repeated = append(h.repeated, e.Kind) }

func (h *host) Tell(e notify.Event) {
	if !h.isMuted {
		h.events = append(h.events, e)
		h.alerter.outbox.accepted(e)
	}
}

func (h *host) read(context.Context) ([]alert, error) {
	if h.noStore {
		return nil, storage.ErrUnavailable
	}
	h.reads++
	return slices.Clone(h.stored), nil
}

func (h *host) write(_ context.Context, all []alert) error {
	h.stored, h.writes = slices.Clone(all), h.writes+1
	return nil
}

func (h *host) judge() {
	c := statustest.Healthy("prod")
	c.Observed, c.Active, c.Here = h.now, h.active, h.active == h.alerter.self.Instance
	for i := range c.Stores {
		c.Stores[i].Read = h.now
	}
	c.Revision = 1
	h.change(&c)
	h.local(&c)
	h.alerter.update(h.Context(), &c, h.now, h, h.reported)
	h.reported = nil
}

// run lets time pass, and expects events as "instance kind topic".
func (s *site) run(d time.Duration, want ...string) {
	s.Helper()
	s.pass(d)
	var got []string
	for _, e := range s.events {
		got = append(got, fmt.Sprintf("%s %s %s%s", e.Instance, e.Kind, e.Subject, e.Job))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		s.Fatalf("events (-want +got):\n%s%+v", diff, s.events)
	}
}

func (s *site) pass(d time.Duration) {
	s.events = nil
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(judgePeriod) {
		for _, h := range s.hosts {
			if !h.isDead {
				h.judge()
			}
		}
	}
}

func TestEachDangerSendsOneAlertAndOneRecovery(t *testing.T) {
	for _, situation := range statustest.Situations {
		t.Run(situation.Name, func(t *testing.T) {
			s, _, _, _ := newSite(t)
			s.change = situation.Do
			s.pass(settleDelay + judgePeriod)
			dangers := 0
			for _, e := range s.events {
				if !topicOf(e).isActiveOnly() {
					dangers++
				}
				if e.Hint.IsZero() {
					t.Errorf("the event has no remedy: %+v", e)
				}
				if e.Subject != notify.Capture {
					expect.Contains(t, e.Text, " (seen on ")
				}
			}
			opened := len(s.events)
			hasGrown := opened == 2 && s.events[0].Job == string(jobname.Snapshot) // into a danger
			if opened > 1 && !hasGrown {
				t.Errorf("got %d events, want at most one: %+v", opened, s.events)
			}
			if (dangers == 1) != (situation.Level == status.Danger) {
				t.Errorf("got %d dangers at the level %s, want exactly one only in danger: %+v", dangers, situation.Level, s.events)
			}
			s.change = healthy
			s.pass(time.Minute)
			if len(s.events) != opened || slices.ContainsFunc(s.stored, func(a alert) bool { return a.isOpen() }) {
				t.Errorf("%d alerts have ended with %+v", opened, s.events)
			}
		})
	}
}

func TestARecoveryFromLostQuorumIsOneIncident(t *testing.T) {
	s, cp1, _, _ := newSite(t)
	s.active, s.change = "", func(c *status.Cluster) {
		in("quorum lost")(c)
		in("nobody active")(c)
		c.Members[1].Version, c.Members[2].Version = "", ""
	}
	s.run(10*time.Minute, "cp1 emergency member")
	const want = "prod is in danger: quorum is lost: no answer from m2, m3 (seen on cp1)"
	if e := s.events[0]; e.Text != want || !strings.HasSuffix(e.Hint.Text, "etcdha recover") {
		t.Errorf("%+v", e)
	}
	cp1.isDead, s.change = true, in("unreachable")
	s.run(10 * time.Minute)
	s.active, s.change = "cp3", in("created again")
	s.run(time.Minute, "cp1 recovery member")
	s.change = healthy
	s.run(10 * time.Minute)
}

func TestAnAlertOutlastsRestartsAndHandovers(t *testing.T) {
	for situation, events := range map[string][2]string{
		"wrong identity": {"cp1 failure danger", "cp1 recovery danger"},
		"data lost":      {"cp1 emergency data", "cp1 recovery data"},
		"job failing":    {"cp1 failure prune", "cp2 recovery prune"},
	} {
		s, cp1, cp2, _ := newSite(t)
		s.change = in(situation)
		s.run(2*time.Minute, events[0])
		cp1.restart()
		s.run(2 * time.Minute)
		if len(cp1.repeated) != 1 {
			t.Errorf("%s: after the restart, Alertmanager got %q", situation, cp1.repeated)
		}
		cp1.isDead, s.active = true, "cp2"
		s.run(10 * time.Minute)
		cp2.restart()
		s.change = healthy
		s.run(time.Minute, events[1])
		cp1.isDead = false
		s.run(10 * time.Minute)
	}
}

func TestAProblemOfOneHostStaysOpen(t *testing.T) {
	s, _, cp2, _ := newSite(t)
	cp2.local = in("wrong identity")
	s.run(4*time.Hour, "cp2 failure danger")
	if s.writes > 60 {
		t.Errorf("%d writes", s.writes)
	}
	s.now = s.now.Add(remindAfter)
	s.run(time.Minute, "cp2 failure danger")
	cp2.local = healthy
	s.run(judgePeriod, "cp2 recovery danger")
}

func TestALateObservationDoesNotReopenAnAlert(t *testing.T) {
	s, cp1, cp2, _ := newSite(t)
	cp1.local, cp2.local = in("unreachable"), in("unreachable")
	s.run(time.Minute, "cp1 failure danger")
	cp1.local = healthy
	s.run(time.Minute, "cp1 recovery danger")
	cp2.local = healthy
	s.run(5 * time.Minute)
}

func TestDaemonWithoutAStoreSendsItsOwnAlert(t *testing.T) {
	s, _, cp2, _ := newSite(t)
	cp2.noStore, s.change = true, in("quorum lost")
	s.run(5*time.Minute, "cp1 emergency member", "cp2 emergency member")
	cp2.noStore, s.change = false, healthy
	s.run(5*time.Minute, "cp1 recovery member", "cp2 recovery member")
}

func TestAnUndeliveredAlertIsSentByAnother(t *testing.T) {
	s, cp1, _, cp3 := newSite(t)
	cp1.isMuted, cp3.isDead, s.change = true, true, in("quorum lost")
	s.run(2*time.Minute, "cp1 emergency member")
	s.change = healthy
	s.run(2*time.Minute, "cp1 recovery member")
}

func TestTheRecordCannotHideTampering(t *testing.T) {
	s, cp1, _, _ := newSite(t)
	s.change = in("tampering")
	s.run(5*time.Minute, "cp1 failure danger")
	cp1.restart()
	s.run(5*time.Minute, "cp1 failure danger")
}

func TestACloneNeitherSilencesNorEndsAnAlert(t *testing.T) {
	for _, name := range []string{"cp1", "staging"} {
		s, cp1, cp2, cp3 := newSite(t)
		cp2.isDead, cp3.isDead = true, true
		clone := s.add(name, "4")
		clone.local = func(c *status.Cluster) {
			c.Active, c.Here = name, true
			if name != "cp1" { // it has other addresses
				beginLineage(c, c.ID)
			}
		}
		s.change = in("alarm")
		s.run(time.Minute, "cp1 failure danger", name+" failure danger")
		cp1.local, s.change = in("alarm"), healthy
		s.run(time.Hour, name+" recovery danger")
	}
}

// beginLineage makes the newest backup the first of another lineage.
func beginLineage(c *status.Cluster, clusterID string) {
	c.ID = clusterID
	for i := range c.Stores {
		c.Stores[i].Latest(status.Listed).Lineage = clusterID + "-0000beef"
	}
}

func TestLostDataIsNotSentAgainAfterTheRecovery(t *testing.T) {
	s, cp1, cp2, _ := newSite(t)
	s.change = in("data lost")
	s.run(time.Minute, "cp1 emergency data")
	cp1.local = func(c *status.Cluster) {
		c.Lost = nil
		beginLineage(c, "8d1e2f3a4b5c6d7e")
	}
	cp2.local = func(c *status.Cluster) { c.Active = "" } // its last observation is from before
	s.run(time.Minute, "cp1 recovery data")
}

func TestADaemonThatSeesLostDataLastDoesNotSendItAgain(t *testing.T) {
	s, _, cp2, _ := newSite(t)
	before := s.now.Add(-time.Second)
	cp2.local = func(c *status.Cluster) { c.Lost, c.Observed = nil, before }
	s.change = in("data lost")
	s.run(judgePeriod, "cp1 emergency data")
	cp2.restart() // so that it reads the record
	s.run(time.Minute)
	cp2.local, s.active = healthy, "cp2"
	s.run(time.Minute)
}

func TestDaemonsThatStartInAnOutageSendOneAlert(t *testing.T) {
	s, _, _, _ := newSite(t)
	for _, h := range s.hosts {
		h.restart()
	}
	s.active, s.change = "", func(c *status.Cluster) {
		in("unreachable")(c)
		c.ID = ""
	}
	s.run(10*time.Minute, "cp1 failure danger")
	s.active, s.change = "cp2", healthy
	s.run(10*time.Minute, "cp1 recovery danger")
}

func TestTwoClustersWithOneNameSendOneNoticeEach(t *testing.T) {
	s, cp1, cp2, _ := newSite(t)
	staging := s.add("staging", "4")
	staging.local = func(c *status.Cluster) { c.Active, c.Here = "staging", true }
	s.run(time.Minute) // a restored copy, before its first backup

	staging.local = func(c *status.Cluster) {
		c.Active, c.Here = "staging", true
		c.Stores[0].Namesakes = []status.Namesake{{Lineage: c.Latest(status.Listed).Lineage}}
		beginLineage(c, c.ID)
	}
	s.change = func(c *status.Cluster) { c.Stores[0].Namesakes = []status.Namesake{{Lineage: c.ID + "-0000beef"}} }
	s.run(time.Minute, "cp1 notice backups", "staging notice backups")

	cp1.isDead, s.active = true, "cp2"
	for range forgetAfter/remindAfter + 1 {
		cp2.restart()
		s.now = s.now.Add(remindAfter)
		s.run(time.Minute)
	}
	if len(cp2.repeated) > 0 {
		t.Errorf("Alertmanager got %q", cp2.repeated)
	}

	staging.isDead, s.change = true, healthy
	s.run(10 * time.Minute)
}

func TestTheNextActiveInstanceDoesNotRepeatANotice(t *testing.T) {
	s, cp1, cp2, _ := newSite(t)
	notice := func(instance, text string) notify.Event {
		return notify.Event{Kind: notify.Notice, Subject: notify.Backups, Time: s.now, Cluster: "prod", Instance: instance, Text: text}
	}
	cp1.reported = []notify.Event{notice("cp1", "a new lineage")}
	s.run(time.Minute, "cp1 notice backups")
	s.active, cp2.reported = "cp2", []notify.Event{notice("cp2", "a new lineage"), notice("cp2", "a hole")}
	s.run(time.Minute, "cp2 notice backups")
}

func TestAnUndeliveredNoticeOutlastsARestart(t *testing.T) {
	s, cp1, _, _ := newSite(t)
	cp1.isMuted, s.change = true, func(c *status.Cluster) { c.Stores[0].Namesakes = []status.Namesake{{Lineage: "8d1e-0000beef"}} }
	s.run(time.Minute)
	cp1.isMuted = false
	cp1.restart()
	s.run(time.Hour, "cp1 notice backups")
}

func TestNoRecoveryForFailedRunOfAnotherClusterWithTheSameName(t *testing.T) {
	s, _, _, _ := newSite(t)
	began := s.now
	s.change = in("job failing")
	s.run(2*time.Minute, "cp1 failure prune")
	staging := s.add("staging", "4")
	staging.local = func(c *status.Cluster) { beginLineage(c, c.ID) }
	for _, job := range []string{"prune", "verify"} { // a single run has sent the failure of the second
		e := notify.Event{Kind: notify.Recovery, Cluster: "prod", Instance: "staging", Job: job, Since: began}
		staging.reported = append(staging.reported, e)
	}
	s.run(time.Minute, "staging recovery verify")
}

func TestAFailedStoreDoesNotHideTheCaptureIntoAnother(t *testing.T) {
	s, _, _, _ := newSite(t)
	stop := s.now
	s.change = func(c *status.Cluster) {
		c.Stores[1].Err, c.Job(jobname.Snapshot).Last.Passed = "no such directory", false
		c.Captures = []status.Capture{{Store: c.Stores[0].Name, Complete: stop}}
	}
	s.run(10*time.Minute, "cp1 failure snapshot", "cp1 failure capture")
}

func TestStoppedCaptureSendsOneAlertAndOneRecovery(t *testing.T) {
	s, _, _, _ := newSite(t)
	stop := s.now
	complete := &stop
	s.change = func(c *status.Cluster) { c.Captures = []status.Capture{{Store: "s3", Complete: *complete}} }
	s.run(stallLimit)
	s.run(judgePeriod, "cp1 failure capture")
	if got := s.events[0].Text; got != "prod: daemon cp1 has captured no changes to store s3 for 5 minutes" {
		t.Error(got)
	}
	s.active = "cp2"
	s.run(10 * time.Minute)
	complete = &s.now
	s.run(judgePeriod, "cp2 recovery capture")
}

func TestAFailedStoreIsOneAlertForAllJobs(t *testing.T) {
	s, _, _, _ := newSite(t)
	s.change = func(c *status.Cluster) {
		in("one store down")(c)
		in("job failing")(c)
		last := c.Job(jobname.Snapshot).Last
		last.Passed, last.Hint = false, "check the mount"
	}
	s.run(10*time.Minute, "cp1 failure snapshot")
	expect.Equal(t, "the hint", s.events[0].Hint.Text,
		"check the mount\nto run the job now, add the daemon's --config to: etcdha daemon --once snapshot")
	s.change = in("job failing") // the prune has not run again yet
	s.run(time.Minute, "cp1 recovery snapshot")
	s.run(time.Minute, "cp1 failure prune")
}

func TestASafeClusterWritesNothing(t *testing.T) {
	s, _, _, _ := newSite(t)
	s.reads = 0
	s.run(time.Hour)
	if s.reads != 3*12 || s.writes != 0 {
		t.Errorf("%d reads, %d writes", s.reads, s.writes)
	}
}

func TestTheRecordAcceptsOneOfTwoWriters(t *testing.T) {
	stores := []config.Store{{Name: "gone", URL: t.TempDir() + "/gone"}, {Name: "a", URL: t.TempDir()}, {Name: "b", URL: t.TempDir()}}
	now := func() time.Time { return statustest.Now }
	first := alertRecord{
		cluster: config.Cluster{Name: "prod", Stores: stores},
		options: jobs.Options{Random: rand.Reader, Now: now, Log: slog.New(slog.DiscardHandler)},
	}
	second := first

	var want []alert
	for version := range keptStates + 3 {
		for _, r := range []*alertRecord{&first, &second} {
			got, err := r.read(t.Context())
			if diff := cmp.Diff(want, got); diff != "" || err != nil {
				t.Fatalf("%v (-want +got):\n%s", err, diff)
			}
		}
		want = []alert{{ID: "first", Version: version, Event: notify.Event{Time: now()}}}
		expect.NoError(t, first.write(t.Context(), want))
		if err := second.write(t.Context(), []alert{{ID: "second"}}); !errors.Is(err, storage.ErrExist) {
			t.Fatalf("the second write: %v", err)
		}
	}

	if got := len(first.listed["b"]); got != keptStates {
		t.Errorf("%d states are kept", got)
	}
}
