package crontab

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/fail"
)

var seed = flag.Uint64("crontab-seed", 1, "the seed of the random stories")

var events = []struct {
	name     string
	lineages int // that it may begin
	play     func(*site)
}{
	{"a new address", 0, (*site).changeAddressWithCapture},
	{"changes of members", 0, (*site).changeMembers},
	{"a cleanup", 0, (*site).cleanUp},
	{"a rollback", 1, (*site).rollBack},
	{"a restore with etcdutl", 1, (*site).restoreWithEtcdutl},
	{"a rebuild", 1, (*site).rebuild},
	{"a drill that saves once", 1, (*site).drill},
	{"a move, and a late save from the old host", 1, (*site).move},
	{"changes of members, step by step", 0, (*site).replaceStepByStep},
	{"a drill with a copy of the configuration", 0, (*site).drillWithTheConfiguration},
	{"a stopped test cluster with the same CA", 1, (*site).stopTestCluster},
	{"a store that refuses for seconds", 0, (*site).refuseForSeconds},
}

// settleNights is the time in which a lineage falls silent, and retention fills up again.
const settleNights = 4

// A crontab saves and prunes each night for three years. Both lines always succeed. After each event, the store stops growing, and
// restore latest gives the newest data or names them. The operator reads a warning only now and then.
func TestThreeYearsOfACrontab_long(t *testing.T) {
	s := newSite(t, *seed)
	s.afterNight = s.expectScheduled
	for range settleNights {
		s.night(s.member)
	}
	s.changeMembers() // no earlier event excuses a warning yet

	for end := s.now.AddDate(3, 0, 0); s.now.Before(end); {
		for _, i := range s.random.Perm(len(events)) {
			e, before := events[i], len(s.find("snapshots"))
			t.Logf("%s: %s, with %d backups in %d lineages", s.now.Format(time.DateOnly), e.name, s.backups(), before)
			e.play(s)
			s.liveOn()
			if after := len(s.find("snapshots")); after > before+e.lineages {
				t.Fatalf("%d lineages have begun", after-before)
			}
		}
	}
}

// liveOn plays the nights between two events.
func (s *site) liveOn() {
	for night := range settleNights {
		s.expectLatest(s.night(s.member), night)
	}
	settled, last := s.backups(), backup{}
	for range 18 + s.random.IntN(25) {
		last = s.night(s.member)
	}
	if now := s.backups(); now > settled {
		s.Fatalf("the store has grown from %d to %d backups", settled, now)
	}
	s.expectLatest(last, settleNights)
	if last.output != "" && s.random.IntN(3) > 0 {
		s.must("%s", s.printedLine(last.output, "etcdha snapshot accept"))
		s.expectLatest(backup{id: last.id, key: last.key}, settleNights)
	}
}

// expectLatest restores without a live cluster. Old data may come only in the first day, with a warning, and a question may last only
// if the save has warned.
func (s *site) expectLatest(newest backup, nightsSinceEvent int) {
	s.Helper()
	out, err := s.restoreLatest()
	isSuspicious := strings.Contains(newest.output, "etcdha snapshot accept "+newest.id)
	mayAsk := isSuspicious || nightsSinceEvent < settleNights-1
	if errors.Is(err, fail.ErrUsage) && mayAsk {
		out, err = s.run("%s", s.printedLine(out, "etcdha restore "+newest.id))
	}
	s.check(err)
	mayBeOld := isSuspicious && nightsSinceEvent <= 1 && strings.Contains(out, newest.id)
	if !s.hasRestored(newest) && !mayBeOld {
		s.check(fmt.Errorf("latest is not %s:\n%s", newest.id, out))
	}
}

func (s *site) changeAddress() {
	s.member.stop()
	s.giveAddress(s.member)
	s.start(s.member)
}

// changeAddressWithCapture shows that the backup before a move holds no changes.
func (s *site) changeAddressWithCapture() {
	s.trustCluster()
	s.changeAddress()
	for range settleNights {
		s.capturedNight()
	}
}

func (s *site) cleanUp() {
	s.createJobs()
	s.night(s.member)
	s.deleteJobs()
}

func (s *site) deleteJobs() {
	_, err := s.member.Delete(s.Context(), "/registry/jobs/", clientv3.WithPrefix())
	s.check(err)
}

// copyDisk returns a stopped member with a copy of the disk, at other addresses.
func (s *site) copyDisk() *member {
	clone := s.newMember()
	s.member.stop()
	s.check(os.CopyFS(clone.dir, os.DirFS(s.member.dir)))
	s.start(s.member)
	return clone
}

// rollBack goes back behind the last backup. The cluster may catch up before the next one.
func (s *site) rollBack() {
	earlier := s.copyDisk()
	s.night(s.member)
	s.member.stop()
	s.member.dir = earlier.dir
	s.start(s.member)
}

func (s *site) snapshotFile() string {
	file := filepath.Join(s.TempDir(), "snapshot.db")
	s.must("etcdha snapshot save %s --endpoints %s", file, s.member.url)
	return file
}

func (s *site) startFrom(file string, m *member, flags ...string) {
	e2etest.MustRun(s.T, e2etest.Tool("etcd37/etcdutl"), slices.Concat([]string{"snapshot", "restore", file}, m.flags(), flags)...)
	s.start(m)
}

func (s *site) perhapsBump() []string {
	return []string{"--bump-revision=1000000000", "--mark-compacted"}[:2*s.random.IntN(2)]
}

// emptyHost stops the member, and returns one without data. Its peer URL, and so its ids, may be the same.
func (s *site) emptyHost() *member {
	s.member.stop()
	m := s.newMember()
	if s.random.IntN(2) == 0 {
		m.name, m.peer = s.member.name, s.member.peer
	}
	return m
}

func (s *site) restoreWithEtcdutl() {
	file := s.snapshotFile()
	for range s.random.IntN(4) {
		s.night(s.member)
	}
	s.member = s.emptyHost()
	s.startFrom(file, s.member)
}

func (s *site) rebuild() {
	s.member = s.emptyHost()
	s.start(s.member)
	s.createJobs()
}

func (s *site) drill() {
	file := s.snapshotFile()
	s.night(s.member)
	m := s.emptyHost()
	s.startFrom(file, m, s.perhapsBump()...)
	s.save(m)
	m.stop()
	s.start(s.member)
}

func (s *site) move() {
	old, file := s.member, s.snapshotFile()
	s.member = s.newMember()
	s.startFrom(file, s.member, s.perhapsBump()...)
	for range 1 + s.random.IntN(10) {
		s.night(s.member)
	}
	s.save(old)
	old.stop()
}
