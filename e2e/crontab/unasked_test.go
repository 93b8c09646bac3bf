package crontab

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// The events in this file make etcdha act on its own. None of them may cost a backup that the two lines of the crontab alone would keep.

// keptNights is the rule of [pruneLine].
const keptNights = 3

// expectScheduled checks that the store has the backups of the last nights.
func (s *site) expectScheduled() {
	s.Helper()
	for _, b := range s.scheduled[max(0, len(s.scheduled)-keptNights):] {
		if !s.has(b) {
			s.check(fmt.Errorf("the scheduled backup %s is gone", b.id))
		}
	}
}

// expectLastNights also checks that latest gives the data of the site's cluster.
func (s *site) expectLastNights() {
	s.Helper()
	s.expectScheduled()

	out, err := s.restoreLatest()
	s.check(err)
	if keys := s.restoredKeys(); !keys[s.scheduled[len(s.scheduled)-1].key] || keys[testData] {
		s.check(fmt.Errorf("latest is not the backup of production:\n%s", out))
	}
}

// playNights plays some nights, after each of which the last nights must be in the store.
func (s *site) playNights(count int) {
	s.Helper()
	for range count {
		s.night(s.member)
		s.expectLastNights()
	}
}

// testData is a key that only the clusters of drills and tests have.
const testData = "/test-data"

// startTestCluster restores the cluster on another machine, and writes to it.
func (s *site) startTestCluster() *member {
	m := s.newMember()
	s.startFrom(s.snapshotFile(), m, s.perhapsBump()...)
	_, err := m.Put(s.Context(), testData, object)
	s.check(err)
	return m
}

// mustOnHost runs a line on a host whose configuration has these members, and the store of the site.
func (s *site) mustOnHost(members []*member, format string, args ...any) {
	s.Helper()
	var endpoints []string
	for _, m := range members {
		endpoints = append(endpoints, strconv.Quote(m.url))
	}
	config := s.writeConfig(fmt.Sprintf(`{stores: {main: {url: %q}}, clusters: [{name: default, endpoints: [%s],
  tls: {insecureTransport: true}, stores: [main], keep: {last: 3}, jobs: {snapshot: {schedule: "@daily"}}}]}`,
		s.store, strings.Join(endpoints, ", ")))

	s.Setenv("ETCDHA_ENDPOINTS", "")
	s.must(format+" "+config, args...)
	s.Setenv("ETCDHA_ENDPOINTS", nowhere)
}

func (s *site) writeConfig(text string) (flag string) {
	file := filepath.Join(s.dir, "config.yaml")
	e2etest.WriteFile(s.T, file, text)
	return "--config=" + file
}

// growStepByStep adds a voter with the commands of etcdha.
func (s *site) growStepByStep(old *member) *member {
	s.work(old)
	m := s.newMember()

	s.mustOnHost([]*member{old}, "etcdha member add %s --peer-urls %s --learner", m.name, m.peer)
	s.launch(m, "--initial-cluster-state=existing", fmt.Sprintf("--initial-cluster=%s=%s,%s=%s", old.name, old.peer, m.name, m.peer))
	wait.Until(s.T, "the learner has caught up", func(context.Context) error {
		return e2etest.TryRun(s.T, e2etest.Tool("etcdha"), "member", "promote", m.name, "--dry-run", "--endpoints", old.url)
	})
	s.mustOnHost([]*member{old}, "etcdha member promote %s", m.name)

	s.connect(m)
	return m
}

// replaceStepByStep replaces the member twice in one day, which makes more backups than the rule keeps.
func (s *site) replaceStepByStep() {
	s.trustCluster()
	s.playNights(1)

	before := s.backups()
	for range 2 {
		old := s.member
		s.member = s.growStepByStep(old)
		s.mustOnHost([]*member{old, s.member}, "etcdha member remove %s --yes", old.name)
		old.stop()
	}
	if taken := s.backups() - before; taken <= keptNights {
		s.Fatalf("the changes have taken only %d backups", taken)
	}

	s.playNights(keptNights)
}

// drillWithTheConfiguration changes the members of a restored cluster, on a host with a copy of the configuration.
func (s *site) drillWithTheConfiguration() {
	s.trustCluster()
	s.playNights(1)

	first := s.startTestCluster()
	second := s.growStepByStep(first)
	first.stop()
	second.stop()

	s.expectLastNights()
	s.playNights(1)
}

// stopTestCluster stops a test cluster with the CA, the store and the name of production. Its timer still runs prune.
func (s *site) stopTestCluster() {
	s.trustCluster()
	test := s.startTestCluster()
	s.save(test)
	test.stop()
	for range settleNights {
		s.night(s.member)
	}

	config := s.writeConfig(fmt.Sprintf(`{stores: {main: {url: %q}}, clusters: [{name: default, endpoints: [%[2]q], local: %[2]q,
  dataDir: %q, tls: {caFile: %q}, stores: [main], keep: {last: 1}, jobs: {prune: {schedule: "@daily", deadline: 15s}}}]}`,
		s.store, test.secureURL, test.dir, s.ca.File))
	if out, err := s.run("etcdha daemon --once prune %s %s", config, strings.Join(e2etest.BriefLease, " ")); err == nil {
		s.Errorf("prune has found a cluster:\n%s", out)
	}

	s.expectLastNights()
}

// refuseForSeconds runs the night's backup as a job, with a second store that does not know its new key at first.
func (s *site) refuseForSeconds() {
	s.trustCluster()
	server := e2etest.StartS3(s.T)
	server.MakeBucket(s.T, "backups")

	proxy := server.NewProxy(s.T)
	firstRequest := sync.OnceValue(time.Now)
	proxy.Speak(s3test.Dialect{Hear: func(*http.Request) (int, string) {
		if time.Since(firstRequest()) < 3*time.Second {
			return http.StatusForbidden, "InvalidAccessKeyId"
		}
		return 0, ""
	}})

	config := s.writeConfig(fmt.Sprintf(`{stores: {main: {url: %q}, bucket: {url: %q}}, clusters: [{name: default, endpoints: [%q],
  tls: {insecureTransport: true}, stores: [main, bucket], encryption: {recipients: [none]}, jobs: {snapshot: {schedule: "@daily"}}}]}`,
		s.store, proxy.URL("backups", "etcd"), s.member.url))
	s.now = s.now.Add(day)
	key := s.work(s.member)
	out := s.must("etcdha daemon --once snapshot --leader-elect=false %s", config)
	e2etest.ExpectAll(s.T, out, "will be retried")

	ids := e2etest.BackupIDs(s.T, server.URL("backups", "etcd").String())
	if len(ids) != 1 {
		s.Fatalf("the bucket has %q:\n%s", ids, out)
	}
	s.scheduled = append(s.scheduled, backup{id: ids[0], key: key})
	s.playNights(keptNights - 1)
}
