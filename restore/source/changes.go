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

// Now stands for the newest backup with all changes after it, in place of an id.
const Now = "now"

// changes is a db to which a log is applied.
type changes struct {
	revision, size int64
	build          func(ctx context.Context, path string) (replay.State, error)
}

// FromMoment returns the source of a backup with the changes up to a moment.
func FromMoment(catalog *snapshot.Catalog, m *replay.Moment, now func() time.Time) *Source {
	s := FromBackup(catalog, m.Backup, now)
	s.changes = &changes{m.Revision, m.Size(), func(ctx context.Context, path string) (replay.State, error) {
		state, err := m.Build(ctx, path)
		s.Name, s.Backup = m.Backup.ID, m.Backup
		return state, err
	}}
	return s
}

// FromStandby returns the source of a standby as it is.
func FromStandby(standby *replay.Standby, now func() time.Time) *Source {
	return &Source{Name: Now, changes: &changes{standby.Revision, standby.Size, standby.Build}, now: now}
}

// LogRevision returns the revision up to which the source has changes of a log, or 0 for a source without any.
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
			s.Replayed, s.changes.revision = &state, state.Revision // a standby may have gone on
		}
		return err
	}}
}

// checkChanges is the name of the check that a log could be applied.
const checkChanges = "changes"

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

// DescribeChanges says which changes were applied, and how far the cluster's own hashes prove them. It needs Replayed.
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
