package capture

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/faultproxy"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// promises has, by who gave it, the time before which no acknowledged write would be lost.
type promises map[string]time.Time

// addLoss adds the promise of an output that was asked for at a time. The pattern matches its loss.
func (p promises) addLoss(who string, asked time.Time, output, pattern, unit string) {
	if m := regexp.MustCompile(pattern).FindStringSubmatch(output); m != nil {
		loss, _ := time.ParseDuration(m[1] + unit) // a loss of 0 is the strictest
		p[who] = asked.Add(-loss)
	}
}

func (s *story) promisesOfTheStore() promises {
	p := promises{}
	asked := time.Now()
	history, _, _ := e2etest.Etcdha(s.T, s.ReadArgs("snapshot", "list", "--history")...)
	p.addLoss("list --history", asked, history, `would lose at most the last (\S+)\.`, "")
	for i, d := range s.daemons {
		// A daemon cannot know that its clock is behind the one that dated the store.
		p.addLoss(fmt.Sprint("the page of cp", i), time.Now().Add(d.clock),
			e2etest.GetFromSocket(s.T, d.socket, "/"), `"Would be lost">(\d+) seconds?<`, "s")
		p.addLoss(fmt.Sprint("the metrics of cp", i), time.Now().Add(d.clock),
			e2etest.GetFromSocket(s.T, d.socket, "/metrics"), `\netcdha_capture_loss_seconds\S+ (\S+)`, "s")
	}
	return p
}

func (s *story) promisesOfTheStandby() promises {
	m := regexp.MustCompile(`\netcdha_standby_complete_timestamp_seconds\S+ (\S+)`).
		FindStringSubmatch(e2etest.GetFromSocket(s.T, s.follower.socket, "/metrics"))
	if m == nil {
		return nil
	}
	seconds, err := strconv.ParseFloat(m[1], 64)
	if err != nil {
		s.T.Fatal(err)
	}
	return promises{"the metrics of the follower": time.UnixMilli(int64(seconds * 1000))}
}

// destroyAndJudge takes away the cluster and the way to the store, and compares three restores with the promises. Then it brings
// the cluster back. It returns the number of promises.
func (s *story) destroyAndJudge() int {
	ofStore, ofStandby := s.promisesOfTheStore(), s.promisesOfTheStandby()
	s.proxy.Plan(faultproxy.Fault{Kind: faultproxy.ResetBefore, Times: -1})
	s.KillMember(s.Members[0])
	now := e2etest.With(s.Flags(), "--command-timeout=100ms", "restore", "now")
	s.judge("the store", ofStore, s.T.TempDir(), s.ReadArgs(now...))
	s.judge("the standby and the store", ofStore, s.copyStandby(), s.ReadArgs(now...))
	s.judge("the standby", ofStandby, s.copyStandby(), now)
	(&changer{Capture: s.Capture}).restart(s.Members[0])
	return len(ofStore) + len(ofStandby)
}

// copyStandby returns a data directory with the standby. A restore in that of the follower would end it.
func (s *story) copyStandby() string {
	dir := s.T.TempDir()
	from, to := filepath.Join(s.site, datadir.Standby), filepath.Join(dir, datadir.Standby)
	lock := filepath.Join(from, "lock")
	e2etest.MustRun(s.T, "flock", lock, "install", "-D", filepath.Join(from, "db"), filepath.Join(to, "db"))
	return dir
}

func (s *story) judge(from string, p promises, dir string, restore []string) {
	restore = e2etest.With(restore, "--data-dir", dir)
	stdout, stderr, code := e2etest.Etcdha(s.T, restore...)
	if newest := regexp.MustCompile(`--cluster (default/[\w-]+)`).FindStringSubmatch(stderr); code == 2 && newest != nil {
		stdout, stderr, code = e2etest.Etcdha(s.T, e2etest.With(restore, "--cluster", newest[1])...)
	}
	restored := 0
	if code == 0 {
		restored = s.counterIn(dir)
	}
	s.T.Logf("now from %s: exit %d, write %d of %d; %d promises", from, code, restored, s.count, len(p))
	lost := slices.IndexFunc(s.writes, func(w write) bool { return w.number > restored })
	for who, until := range p {
		if lost >= 0 && s.writes[lost].acknowledged.Before(until) {
			s.T.Fatalf("%s promised write %d, and %s more, which now from %s lacks\n%s%s",
				who, s.writes[lost].number, until.Sub(s.writes[lost].acknowledged), from, stdout, stderr)
		}
	}
}

func (s *story) counterIn(dataDir string) (number int) {
	err := dbfile.View(datadir.In(dataDir).DB, func(db *dbfile.File) error {
		return db.ForEachLive(s.T.Context(), func(r dbfile.Record) (err error) {
			if string(r.Key) == counter {
				number, err = strconv.Atoi(string(r.Value))
			}
			return err
		})
	})
	if err != nil {
		s.T.Fatal(err)
	}
	return number
}
