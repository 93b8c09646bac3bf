package crontab

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// refusal returns the output of a restore that has to ask.
func (s *site) refusal() string {
	s.Helper()
	out, err := s.restoreLatest()
	if !errors.Is(err, fail.ErrUsage) {
		s.Fatalf("latest does not ask: %v\n%s", err, out)
	}
	return out
}

func (s *site) expectLineGives(out, words string, b backup) {
	s.Helper()
	s.must("%s", s.printedLine(out, words))
	if !s.hasRestored(b) {
		s.Errorf("%s does not restore %s", words, b.id)
	}
}

func (s *site) expectBackups(want int) {
	s.Helper()
	if got := s.backups(); got != want {
		s.Fatalf("%d backups, want %d: %q", got, want, s.find("snapshots/*"))
	}
}

func TestSavesThroughAProxy(t *testing.T) {
	s := newSite(t, 1)
	s.night(s.member)
	s.member.url = e2etest.StartProxy(t, []string{s.member.url})
	for range 3 {
		s.expectLatest(s.night(s.member), settleNights)
	}
	s.expectBackups(3)
}

// The original and its clone write in turn. Then the original falls silent.
func TestLineagesCompeteOnlyWhileBothAreWritten(t *testing.T) {
	rounds.FullOnly(t)
	s := newSite(t, 1)
	s.night(s.member)
	clone := s.copyDisk()
	s.start(clone)
	var original backup
	for range 5 {
		s.now = s.now.Add(day)
		original = s.save(s.member)
		s.save(clone)
	}
	s.expectLineGives(s.refusal(), "etcdha restore "+original.id, original)
	if out, err := s.run(pruneLine, s.store); err == nil || strings.Count(out, "--cluster default/") != 2 {
		t.Fatalf("a prune without a connection: %v\n%s", err, out)
	}
	s.expectBackups(11)
	out := s.must(pruneLine+" --endpoints %s", s.store, s.member.url)
	e2etest.ExpectAll(t, out, original.id, "5 backups until", "removed")

	// On an empty disk, the original has only its id, which the clone shares.
	s.member.stop()
	s.check(os.RemoveAll(s.member.dir))
	s.start(s.member)
	if out, err := s.run("etcdha snapshot verify latest --store %s --endpoints %s", s.store, s.member.url); !errors.Is(err, fail.ErrUsage) {
		t.Fatalf("an empty cluster chooses a lineage: %v\n%s", err, out)
	}

	s.now = s.now.Add(2 * day)
	s.night(clone)
	s.expectLineGives(s.refusal(), "etcdha restore "+original.id, original)
	s.now = s.now.Add(month)
	newest := s.night(clone)
	out, err := s.restoreLatest()
	s.expectRestored(newest, out, err)
	expect.Contains(t, out, original.id)
}

// The content of a clone differs from the newest backup, and it prunes before its first save.
func TestACloneWithoutBackupsPrunesNothing(t *testing.T) {
	rounds.FullOnly(t)
	s := newSite(t, 1)
	s.night(s.member)
	clone := s.copyDisk()
	s.start(clone)
	s.save(s.member)
	for range 4 {
		s.work(clone)
	}
	s.must("etcdha snapshot prune --keep-last 1 --apply --store %s --endpoints %s", s.store, clone.url)
	s.expectBackups(2)
}

// The etcd of the environment has nothing to do with the store. Only a line that names it is refused.
func TestPruneBesideAnotherCluster(t *testing.T) {
	rounds.FullOnly(t)
	s := newSite(t, 1)
	s.night(s.member)
	s.rebuild()
	for range 4 {
		s.save(s.member)
	}
	other := s.newMember()
	s.start(other)
	if out, err := s.run(pruneLine+" --endpoints %s", s.store, other.url); err == nil {
		t.Fatalf("another cluster has pruned:\n%s", out)
	}
	t.Setenv("ETCDHA_ENDPOINTS", other.url)
	s.must(pruneLine, s.store)
	s.expectBackups(4)
}

// Retention leaves only some hours of the suspicious backups, and the day still counts from the first.
func TestSuspiciousBackupsAreSkippedForADay(t *testing.T) {
	rounds.FullOnly(t)
	s := newSite(t, 1)
	trusted, newest := s.night(s.member), backup{}
	s.deleteJobs()

	for i := range 6 {
		s.now = s.now.Add(5 * time.Hour)
		newest = s.save(s.member)
		s.must(pruneLine, s.store)
		if i == 3 {
			s.expectLatest(trusted, settleNights)
		}
	}

	out := s.refusal()
	e2etest.ExpectAll(t, out, "(1 day old, 122 keys)", " old, 8 keys)")
	s.expectLineGives(out, "etcdha restore "+trusted.id, trusted)
	s.expectLineGives(out, "etcdha restore "+newest.id, newest)
	if out, err := s.run("etcdha restore now --store %s --data-dir %s/restored", s.store, s.dir); !errors.Is(err, fail.ErrUsage) {
		t.Errorf("now does not ask: %v\n%s", err, out)
	}

	s.must("etcdha snapshot verify latest --store %s", s.store)
	refusal, _ := s.run("etcdha snapshot get latest %s/latest.db --store %s", s.dir, s.store)
	s.must("%s", s.printedLine(refusal, "etcdha snapshot get "+newest.id))

	s.must("%s", s.printedLine(out, "etcdha snapshot accept"))
	s.expectLatest(backup{id: newest.id, key: newest.key}, settleNights)
}

// The saves move to another name, as when a configuration begins to apply. A clone with its own name does not count.
func TestNewerBackupsUnderAnotherName(t *testing.T) {
	rounds.FullOnly(t)
	s := newSite(t, 1)
	clone := s.copyDisk()
	s.start(clone)
	newest := s.night(s.member)
	for range 4 {
		s.save(clone, "--cluster=staging")
	}
	s.expectLatest(newest, settleNights)
	for range 4 {
		newest = s.save(s.member, "--cluster=production")
	}
	s.expectLineGives(s.refusal(), "etcdha restore "+newest.id, newest)
	s.must("%s --apply", s.printedLine(s.must(pruneLine+" --quiet", s.store), "etcdha snapshot prune"))
	s.expectBackups(1 + 4 + 3)
}

// The saves move to another name, whose backups all have one more member.
func TestAnotherNameAfterAChangeOfMembers(t *testing.T) {
	rounds.FullOnly(t)
	s := newSite(t, 1)
	s.night(s.member)
	s.addMember()

	s.now = s.now.Add(2 * month)
	newest := s.save(s.member, "--cluster=production")
	s.expectLineGives(s.refusal(), "etcdha restore "+newest.id, newest)
}

// Commit 970e4329 wrote this store for one member whose address changed before each of four saves.
func TestAStoreThatWasSplitBefore(t *testing.T) {
	rounds.FullOnly(t)
	s := newSite(t, 1)
	s.check(os.CopyFS(s.store, os.DirFS("../testdata/released/split")))
	s.now = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	s.expectBackups(4)

	last := ""
	for _, dir := range s.find("snapshots/*") {
		s.must("etcdha snapshot verify %s --store %s", filepath.Base(dir), s.store)
		last = max(last, filepath.Base(dir))
	}

	s.must(pruneLine, s.store)
	s.must("etcdha snapshot get %s %s/last.db --store %s", last, s.dir, s.store)
	s.member = s.emptyHost()
	s.startFrom(s.dir+"/last.db", s.member)

	for night := range 9 {
		s.expectLatest(s.night(s.member), night)
	}
	s.expectBackups(4 + 3)

	s.now = s.now.Add(month) // the last backup from each address stays that long
	for line := range strings.SplitSeq(s.printedLine(s.must(pruneLine, s.store), "etcdha snapshot verify"), " && ") {
		s.must("%s", line)
	}
	s.expectBackups(3)
}

// configure writes a configuration for the site, with more keys for the file and for its cluster.
func (s *site) configure(top, cluster string) (file string) {
	file = filepath.Join(s.dir, "config.yaml")
	e2etest.WriteFile(s.T, file, fmt.Sprintf(`%s
stores: {main: {url: %q}}
clusters:
- {name: default, endpoints: [%q], tls: {insecureTransport: true}, stores: [main], jobs: {snapshot: {schedule: "@hourly"}}, %s}
`, top, s.store, s.member.url, cluster))
	return file
}

func TestACronJobTellsOfASuspiciousBackup(t *testing.T) {
	s := newSite(t, 1)
	events := make(chan notify.Event, 10)
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var e notify.Event
		if err := json.NewDecoder(r.Body).Decode(&e); err != nil {
			t.Error(err)
		}
		events <- e
	}))
	defer webhook.Close()

	s.night(s.member)
	config := s.configure(fmt.Sprintf("webhooks: [{name: chat, url: %q}]", webhook.URL), "")
	e2etest.MustEtcdha(t, "daemon", "--once=snapshot", "--leader-elect=false", "--config", config)

	s.deleteJobs()
	_, log, code := e2etest.Etcdha(t, "daemon", "--once=snapshot", "--leader-elect=false", "--quiet", "--config", config)
	accept := "etcdha snapshot accept " + filepath.Base(s.find("snapshots/*")[2])

	switch {
	case code != 0:
		t.Fatalf("exit code %d, want 0:\n%s", code, log)
	case len(events) != 1:
		t.Fatalf("got %d events, want 1:\n%s", len(events), log)
	case !strings.Contains(log, accept):
		t.Fatalf("%q is missing in:\n%s", accept, log)
	}
	if e := <-events; e.Kind != notify.Notice || !strings.Contains(e.Hint.Text, accept) {
		t.Errorf("event: %+v", e)
	}
}

// The key of the configuration does not open a backup for an offline key. That is an error only if the user has given it.
func TestVerifyOfABackupForAnOfflineKey(t *testing.T) {
	s := newSite(t, 1)
	offline, node := e2etest.NewKeyring(t), e2etest.NewKeyring(t)
	s.save(s.member, "--encrypt-to", offline.Recipient)
	config := s.configure("", fmt.Sprintf("encryption: {recipients: [%s], identityFiles: [%q]}", node.Recipient, node.Identity))
	const verify = "etcdha snapshot verify latest --store %s --config %s"
	e2etest.ExpectAll(t, s.must(verify, s.store, config), "Only the stored bytes were verified")
	if out, err := s.run(verify+" --identity %s", s.store, config, node.Identity); err == nil {
		t.Errorf("a wrong key passes:\n%s", out)
	}
}

// A member that had joined bootstraps alone on an empty disk, with new ids. Its backups stay suspicious while the others go on.
func TestAnEmptiedMemberIsNotASecondCluster(t *testing.T) {
	rounds.FullOnly(t)
	s := newSite(t, 1)
	s.night(s.member)
	joined, emptied := s.addMember(), s.newMember()
	emptied.name = joined.name
	s.start(emptied)
	for range 3 {
		full := s.night(s.member)
		e2etest.ExpectAll(t, s.save(emptied).output, "suspicious")
		s.expectLatest(full, settleNights)
	}
	s.now = s.now.Add(2 * day)
	s.save(emptied)
	s.refusal()
	s.must("etcdha snapshot get latest %s/latest.db --store %s --endpoints %s", s.dir, s.store, s.member.url)
}
