package crontab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/capture"
	"github.com/etcdha/etcdha/storage/file"
)

// changeMembers adds, removes and replaces members while the changes are captured. That costs neither a backup nor a warning.
func (s *site) changeMembers() {
	s.trustCluster()
	backups, warnings := s.backups(), s.getLatest()
	nights := func() {
		for range settleNights {
			s.expectQuiet(s.capturedNight(), warnings)
		}
		if now := s.backups(); now > backups+2 { // the moments of three days need two backups
			s.Fatalf("a change of members has grown the store from %d to %d backups", backups, now)
		}
	}

	added := s.addMember()
	nights()

	if s.random.IntN(2) == 0 {
		s.removeMember(added, s.member)
	} else {
		s.removeMember(s.member, added)
	}
	nights()

	s.replaceMember() // no backup has both members
	nights()
}

// trustCluster accepts the suspicious backups that earlier events have left in the current lineage. They would hold its log.
func (s *site) trustCluster() {
	for _, dir := range s.findBeside(s.night(s.member), "snapshots/*") {
		var m snapshot.Manifest
		s.check(json.Unmarshal(e2etest.ReadFile(s.T, dir+"/manifest.json"), &m))

		if m.Suspicious != "" {
			s.must("etcdha snapshot accept %s --store %s", m.ID, s.store)
		}
	}
	s.night(s.member)
}

// findBeside returns the paths in the lineage of a backup that match.
func (s *site) findBeside(b backup, pattern string) []string {
	found, err := filepath.Glob(filepath.Join(s.find("snapshots/" + b.id)[0], "../..", pattern))
	s.check(err)
	return found
}

// getLatest returns what a nightly export prints.
func (s *site) getLatest() string {
	return s.must("etcdha snapshot get latest %s/latest.db --store %s --quiet", s.TempDir(), s.store)
}

var backupID = regexp.MustCompile(`\d{8}T\d{6}Z-r\d+`)

// expectQuiet checks that the lines of a night print nothing with --quiet. After a restore or a move, the export may still name the
// backups that its earlier warnings have named.
func (s *site) expectQuiet(b backup, earlier string) {
	s.Helper()
	out := b.output + s.pruneOutput

	isNew := func(id string) bool { return !strings.Contains(earlier, id) }
	for line := range strings.Lines(s.getLatest()) {
		named := backupID.FindAllString(line, -1)
		if len(named) == 0 || slices.ContainsFunc(named, isNew) {
			out += line
		}
	}

	if out != "" {
		s.Fatalf("the night of %s is not quiet:\n%s", b.id, out)
	}
}

// capturedNight is a night after a day with a capture. The log must reach back to a kept backup that is three days old, so
// prune may leave the segments of a week.
func (s *site) capturedNight() backup {
	s.Helper()
	s.segments = append(s.segments, s.find("log/0*"))

	s.isCapturing = true
	b := s.night(s.member)
	s.isCapturing = false

	left := s.findBeside(b, "log/0*")
	older := s.segments[max(0, len(s.segments)-7)]
	if len(left) == 0 || slices.Contains(older, left[0]) {
		s.Fatalf("after %s, the log should have the changes of at most a week: %q", b.id, left)
	}
	return b
}

// capture stores the changes up to a revision, and stops before the clock jumps.
func (s *site) capture(m *member, revision int64) {
	ctx, stop := context.WithTimeout(s.Context(), time.Minute)
	defer stop()

	store, err := file.Open(ctx, &url.URL{Scheme: "file", Path: s.store}, false)
	s.check(err)

	var last capture.Status
	s.check(capture.Run(ctx, capture.Options{
		Etcd:     etcdclient.Config{Endpoints: []string{m.url}, DialTimeout: time.Minute, CommandTimeout: time.Minute},
		Catalog:  &snapshot.Catalog{Store: store, Cluster: "default", Now: cmdline.Now},
		Interval: 10 * time.Millisecond,
		Now:      cmdline.Now,
		Log:      slog.New(slog.DiscardHandler),
		Save:     func(context.Context, bool) error { return errors.New("the capture asks for an extra backup") },
		Report: func(status capture.Status) {
			last = status
			if status.Revision >= revision {
				stop()
			}
		},
	}))
	if last.Revision < revision {
		s.Fatalf("revision %d was not captured: %+v", revision, last)
	}
}

func (s *site) addMember() *member {
	old, m := s.member, s.newMember()
	_, err := old.MemberAdd(s.Context(), []string{m.peer})
	s.check(err)
	s.start(m, "--initial-cluster-state=existing", fmt.Sprintf("--initial-cluster=%s=%s,%s=%s", old.name, old.peer, m.name, m.peer))
	return m
}

func (s *site) replaceMember() { s.removeMember(s.member, s.addMember()) }

// removeMember leaves m as the only member.
func (s *site) removeMember(old, m *member) {
	status, err := old.Status(s.Context(), old.url)
	s.check(err)
	wait.Until(s.T, "the old member is removed", func(ctx context.Context) error {
		_, _ = m.MemberRemove(ctx, status.Header.MemberId) // the answer may be lost with the leader
		list, err := m.MemberList(ctx)
		return wait.That(err == nil && len(list.Members) == 1, "%v, %v", list, err)
	})
	old.stop()
	e2etest.UntilHealthy(s.T, m.url)
	s.member = m
}
