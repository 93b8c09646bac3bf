// Package cronjobs runs jobs for clusters on schedules. Each slot of a schedule is run once, on one
// of several instances, and two runs of the same job never overlap.
//
// These invariants hold:
//
//   - A job of a cluster starts only while its instance is active for that cluster. It is told to stop
//     before another instance can become active. After that it only writes the record of what it did.
//   - A slot that has a record is not run again, on any instance.
//   - A slot that was not run is reported as missed in the record of a later slot.
//   - Each term starts by reading the records of earlier runs, so a restart changes nothing.
//   - A record that no store accepted is kept in memory and written later. If the instance ends before
//     that, the next one may run the slot again.
//
// A [Worker] does the jobs; package jobs implements it. Package config reads the configuration, schedule computes the slots,
// election decides which instance is active, status holds what is known of the clusters, and
// metrics, page and notify present it.
package cronjobs

import (
	"context"
	"errors"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
)

// Worker does the jobs of one cluster. Its methods may be called concurrently. If it also
// implements [Survivor], the daemon watches the member on this host, where the configuration has one. Changes are
// captured only if it implements [Capturer].
type Worker interface {
	// Do runs a job once and returns a summary of one line. It returns soon after ctx ends.
	// The hint of an error (internal/fail) is recorded with it.
	Do(ctx context.Context, run Run) (summary string, err error)
	Records
	// Observe reads the state of the members and of each configured store. The result contains the
	// errors of what could not be read. The worker does not change the result afterwards.
	Observe(ctx context.Context) status.Observation
	// Close closes everything that the worker opened.
	Close()
}

// KindError is an error of [Worker.Do] that has its own kind for [status.Record], such as "store".
// The kinds "usage", "verification" and "unsafe" come from internal/fail instead.
type KindError interface {
	error
	Kind() string
}

// Kinder is the earlier name of [KindError].
//
// Deprecated: use KindError.
type Kinder = KindError

// Run is one try of a job.
type Run struct {
	Job     jobname.Name
	Slot    time.Time // the scheduled time
	Attempt int       // from 1
	// MayAct is called before each step that cannot be undone. It returns an error if this instance
	// may no longer be the active one. [election.Term] says how long the answer is valid, and which
	// step may take longer.
	MayAct func() error
	// Unlocked reports that the run has no lock because of an alarm.
	Unlocked bool
	// Audited takes the result of the job audit for the record of the run. It may be nil.
	Audited func(*status.Audit)
	// Saved takes the id of the backup of the job snapshot. It may be nil.
	Saved func(id string)
	// Suspicious takes that backup and the name of a store, if it is suspicious there. It may be nil.
	Suspicious func(store string, b *status.Backup)
	// Beside reports that another instance may be active, and may defragment members meanwhile.
	Beside bool
}

// Records reads and writes the records of runs, which are stored beside the backups.
type Records interface {
	// Last returns the record of the newest slot of a job, or nil if no run was recorded.
	Last(ctx context.Context, job jobname.Name) (*status.Record, error)
	// Unrecorded returns a record made from the newest backup, if that is newer than last, the result
	// of Last. Such a run of the snapshot job has no record in a store: its instance was killed before
	// it wrote one, or has not written it yet. Instance is empty. Missed counts the slots since last
	// without a backup, and is 0 if last is nil; the next record that is written includes them.
	// The result is nil if there is no such backup.
	Unrecorded(ctx context.Context, last *status.Record) (*status.Record, error)
	// Add writes a record. It returns [ErrRecorded] if the slot already has one.
	Add(ctx context.Context, r status.Record) error
}

// ErrRecorded means that the slot already has a record.
var ErrRecorded = errors.New("the job history already has a result for this scheduled run")

// Survivor backs up the member on this host while the cluster has no leader.
type Survivor interface {
	// Local asks only the member on this host. It returns nil if the host has no member.
	Local(ctx context.Context) (*LocalMember, error)
	// LastEmergency returns the newest emergency backup of a member in any store, or nil.
	LastEmergency(ctx context.Context, member uint64) (*status.Backup, error)
	// SaveEmergency backs up the member as it is, into each store that can be reached, and
	// returns the id of the backup. It returns an error if no store has the backup.
	SaveEmergency(ctx context.Context) (id string, err error)
}

// LocalMember is the state that the member on this host reports.
type LocalMember struct {
	ID     uint64
	Name   string
	Leader uint64 // id of the leader it follows, 0: none
}
