package source

import (
	"context"
	"fmt"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/snapshot"
)

// Now can be given instead of a backup ID. It selects the newest backup and all changes that were captured after it.
const Now = "now"

// changes describes a db that is built by replaying the change log onto a backup.
type changes struct {
	revision, size int64
	build          func(ctx context.Context, path string) (replay.State, error)
}

// FromMoment returns a Source that consists of a backup and the captured changes up to the moment m.
func FromMoment(catalog *snapshot.Catalog, m *replay.Moment, now func() time.Time) *Source {
	s := FromBackup(catalog, m.Backup, now)
	s.changes = &changes{m.Revision, m.Size(), func(ctx context.Context, path string) (replay.State, error) {
		state, err := m.Build(ctx, path)
		s.Name = m.Backup.ID
		s.Backup = m.Backup
		return state, err
	}}
	return s
}

// FromStandby returns a Source for the current state of a standby's db.
func FromStandby(standby *replay.Standby, now func() time.Time) *Source {
	return &Source{Name: Now, changes: &changes{standby.Revision, standby.Size, standby.Build}, now: now}
}

// LogRevision returns the last revision that the source takes from the change log, or 0 if the source uses no change log.
func (s *Source) LogRevision() int64 {
	if s.changes == nil {
		return 0
	}
	return s.changes.revision
}

func (s *Source) changesInput() restore.Input {
	return restore.Input{Size: s.changes.size, Revision: s.changes.revision, Build: func(ctx context.Context, path string) error {
		state, err := s.changes.build(ctx, path)
		if err == nil {
			s.Replayed = &state
			s.changes.revision = state.Revision // a standby may have advanced in the meantime
		}
		return err
	}}
}

// checkChanges names the check that replays the change log.
const checkChanges = "changes"

// verifyChanges replays the change log into a temporary snapshot in dir, and verifies that snapshot.
func (s *Source) verifyChanges(ctx context.Context, dir string) (*Opened, error) {
	start := s.now()
	out, err := s.rewrite(ctx, s.changesInput(), dir)
	if err != nil {
		return nil, err
	}

	check := snapshot.Check{Name: checkChanges, Verdict: snapshot.Match, Detail: s.DescribeChanges(), Seconds: s.now().Sub(start).Seconds()}
	out.Checks = append(snapshot.Checks{check}, out.Checks...)
	return out, nil
}

// DescribeChanges says which changes were replayed, and up to which revision the cluster's own hashes confirm them.
// s.Replayed must be set.
func (s *Source) DescribeChanges() string {
	r := s.Replayed
	text := fmt.Sprintf("%s up to %d, as of %s", english.Plural(int(r.Revision-r.Base), "revision", ""), r.Revision,
		r.Time.UTC().Format(time.RFC3339))

	if r.Mismatch != "" {
		return text + "; NOT PROVEN: " + r.Mismatch
	}
	if r.Hashes == 0 {
		return text + "; the change log has no HashKV to verify them"
	}
	return fmt.Sprintf("%s; the cluster's HashKV matched %s, most recently at revision %d", text, english.Plural(r.Hashes, "time",
		""), r.Proven)
}
