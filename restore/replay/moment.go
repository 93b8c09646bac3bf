package replay

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// Moment is a revision that can be restored by replaying the change log onto a backup.
type Moment struct {
	Revision int64

	// Backup is the newest backup at or before Revision. If it is damaged, [Moment.Build] replaces it with an older backup.
	Backup *snapshot.Backup

	// Uncaptured is non-zero if the change log was lagging behind the cluster at the time that the user asked for. At that
	// time, the cluster may already have had writes after Revision. Uncaptured is the time at which these writes were
	// finally recorded in the log.
	Uncaptured time.Time

	// CaughtUp is the last of the revisions that were recorded late. It is set only if Uncaptured is.
	CaughtUp int64

	// Others are additional revisions that match the requested time, because the clock of the host that wrote the change
	// log was set back.
	Others []int64

	Lenient  bool                    // tolerate a HashKV mismatch; see [State.Mismatch]
	Standby  *Standby                // optional; used as the starting point if it was built from Backup
	Progress func(done, total int64) // optional; reports progress in stored bytes of the change log

	history   *History
	span      changelog.Span
	bases     []*snapshot.Backup // the backups from which the replay can start, in order of preference
	everyHash bool               // compare every HashKV in the log, not only the last few
}

// Size estimates the size of the db in bytes. Compactions keep the db close to the size of the backup.
func (m *Moment) Size() int64 { return m.Backup.DB.Size }

// Build writes the moment's db to a new file, without a digest trailer, and does not sync the file. Damaged data causes
// a [fail.ErrVerification], whose hint names the newest verifiable moment.
func (m *Moment) Build(ctx context.Context, path string) (State, error) {
	if s := m.Standby; s != nil && m.canStartFrom(s.State) {
		state, err := m.buildFromStandby(ctx, path)
		if err == nil || errors.Is(err, storage.ErrUnavailable) || ctx.Err() != nil {
			return state, err
		}
		m.warn("the standby cannot be used: falling back to the backup and the change log", err)
	}

	state, err := m.buildFromBackup(ctx, path)
	if err != nil && state.Mismatch != "" && !m.everyHash {
		// Replay again and compare every HashKV, to find the last revision that matches.
		m.everyHash = true
		return m.buildFromBackup(ctx, path)
	}
	return state, err
}

// canStartFrom reports whether the replay can start from a standby instead of the backup.
func (m *Moment) canStartFrom(standby State) bool {
	return standby.Backup == m.Backup.ID && standby.Revision <= m.Revision && standby.Mismatch == ""
}

func (m *Moment) buildFromStandby(ctx context.Context, path string) (State, error) {
	d, err := m.Standby.copyTo(ctx, path)
	if err != nil {
		return State{}, err
	}
	if !m.canStartFrom(d.state) {
		return State{}, errors.Join(fmt.Errorf(
			"the standby has changed since this command started: it is now at revision %d, and can no longer be used to reach revision %d",
			d.state.Revision, m.Revision), d.close())
	}
	return m.replay(ctx, d)
}

// buildFromBackup replays the log onto the first backup in m.bases that is intact and can be decrypted.
func (m *Moment) buildFromBackup(ctx context.Context, path string) (State, error) {
	var first error
	for i, b := range m.bases {
		state, err := fetch(ctx, m.history.catalog, b, path)
		var d *db
		if err == nil {
			d, err = open(ctx, path, state)
		}
		if err == nil {
			m.Backup = b
			return m.replay(ctx, d)
		}

		if !errors.Is(err, fail.ErrVerification) && !errors.Is(err, seal.ErrNoIdentity) {
			return State{}, err
		}
		first = cmp.Or(first, err)
		if i+1 < len(m.bases) && errors.Is(err, fail.ErrVerification) {
			m.warn("a backup is damaged: replaying the change log from the previous backup instead", err)
		}
	}

	return State{}, fmt.Errorf("found no usable backup from which to replay the change log: %w", first)
}

// replay applies the log to a db up to the moment, and closes the db.
func (m *Moment) replay(ctx context.Context, d *db) (State, error) {
	d.lenient = m.Lenient
	if !m.everyHash {
		d.target = m.span.NotBefore(m.Revision)
	}

	d.state.moveTo(m.history.catalog)
	from := d.state.position()
	if from.Number == 0 {
		from = m.span.Position(d.state.Revision)
	}

	var done int64
	total := m.span.Bytes(d.state.Revision, m.Revision)
	err := d.apply(ctx, func(ctx context.Context, each func(*changelog.Segment) error) error {
		return m.history.log.Read(ctx, from, func(s *changelog.Segment) error {
			done += s.Stored.Size
			if m.Progress != nil && total > 0 {
				m.Progress(done, total)
			}
			return each(s)
		})
	}, m.Revision)
	if m.Progress != nil && done < total {
		m.Progress(total, total) // report completion, even if the last segments were not needed
	}

	if err == nil && d.state.Revision < m.Revision {
		err = holeError(d.state.Revision+1, m.Revision)
	}
	if errors.Is(err, fail.ErrVerification) {
		err = fail.WithHint(err, provenHint, d.state.Revision)
	}
	return d.state, errors.Join(err, d.close())
}

func (m *Moment) warn(message string, err error) {
	if log := m.history.catalog.Log; log != nil {
		log.Warn(message, "error", err)
	}
}

// HasOnlyOwnChanges reports whether each revision after the moment's backup is known to change only etcdha's own keys, such as
// its locks. It stops reading at the first other key.
func (m *Moment) HasOnlyOwnChanges(ctx context.Context) bool {
	base := revisionOf(m.Backup)
	seen := base
	err := m.history.log.Read(ctx, m.span.Position(base), func(s *changelog.Segment) error {
		err := s.ForEach(func(r changelog.Record) error {
			if r.Revision <= base || r.Revision > m.Revision {
				return nil
			}
			if !bytes.HasPrefix(r.Parsed.Key, []byte(etcdclient.OwnPrefix)) {
				return errClientWrite
			}
			seen = r.Revision
			return nil
		})
		if err == nil && s.Last >= m.Revision {
			return errReached
		}
		return err
	})
	return errors.Is(err, errReached) && seen == m.Revision
}

// errClientWrite ends the search of [Moment.HasOnlyOwnChanges].
var errClientWrite = errors.New("a client has written")
