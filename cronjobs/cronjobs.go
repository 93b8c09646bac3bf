// Package cronjobs runs jobs for clusters on schedules. Each slot of a schedule is run once, on one
// of several instances, and two runs of the same job never overlap.
//
// A slot is a time at which a job is scheduled. A record is the stored result of a run. A term is a period during which one
// instance is active for a cluster. A watch job, such as health, runs often and only reads; see [jobname.Traits].
//
// These invariants hold:
//
//   - A job of a cluster starts only while its instance is active for that cluster. The job is canceled
//     before another instance can become active. A canceled job writes nothing but its record.
//   - A slot that has a record is not run again, on any instance.
//   - A slot that was not run is reported as missed in the record of a later slot.
//   - An instance that becomes active first reads the records of earlier runs, so a restart changes nothing.
//   - A record that no store accepted is kept in memory and written later. If the instance exits first,
//     the next active instance may run the slot again.
//
// A [Worker] does the jobs; package jobs implements it. Package config reads the configuration, schedule computes the slots,
// and election decides which instance is active. Package status holds the state of the clusters, which
// packages metrics, page and notify present.
package cronjobs

import (
	"context"
	"errors"
	"time"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// Worker does the jobs of one cluster. Its methods may be called concurrently.
//
// A worker may implement two optional interfaces. If it implements [Survivor] and the configuration names an etcd member on
// this host, the daemon backs up that member while it has no leader. If it implements [Capturer], the daemon can write each
// change in etcd to a store.
type Worker interface {
	// Do runs a job once and returns a one-line summary. It returns soon after ctx ends. If the error has a hint (see
	// internal/fail), the hint is recorded too.
	Do(ctx context.Context, run Run) (summary string, err error)

	Records

	// Observe reads the state of the members and of each configured store. Read errors are part of the result. The
	// worker must not change the result afterward.
	Observe(ctx context.Context) status.Observation

	// Close closes everything that the worker opened.
	Close()
}

// KindError is an error that names its own category, for example "store". If [Worker.Do] returns such an error, the category
// becomes the Kind field of the run's [status.Record]. The categories "usage", "verification" and "unsafe" need no KindError:
// they are derived from the errors of package internal/fail.
type KindError interface {
	error
	Kind() string
}

// ErrBusy marks an error of [Worker.Do] that means that the job must wait for other work on the members. The attempt is repeated,
// and does not count as failed.
var ErrBusy = errors.New("other work on the members is in progress")

// Run describes one attempt to run a job.
type Run struct {
	Job     jobname.Name
	Slot    time.Time // the scheduled time
	Attempt int       // starts at 1

	// Steps is shared by all attempts of the run, so that a retry repeats only what has failed; see [Step]. It may be nil.
	Steps *Steps

	// MayAct returns an error if it is no longer certain that this instance is the active one. Call it before each step that
	// cannot be undone. A nil result is valid for a limited time. [election.Term] documents that time, and the one step that
	// may take longer.
	MayAct func() error

	// Unlocked reports that the job runs without the election lock, because an etcd alarm blocks the lock.
	Unlocked bool

	// IsForChange reports that the job runs outside its schedule, because the voters have changed.
	IsForChange bool

	// Audited receives the result of the audit job, which is stored in the run's record. It may be nil.
	Audited func(*status.Audit)

	// Saved receives the id of the backup that the snapshot job has saved. It may be nil.
	Saved func(id string)

	// Suspicious is called if the snapshot job's new backup is marked as suspicious in a store, which means that the cluster
	// seems to have lost data. Suspicious may be nil.
	Suspicious func(store string, b *status.Backup)

	// Beside is true if another instance may be active at the same time as this run. That instance could defragment members
	// while the run is in progress.
	Beside bool
}

// Records reads and writes the records of runs, which are stored beside the backups.
type Records interface {
	// Last returns the record of the job's run with the latest scheduled time, or nil if no run was recorded.
	Last(ctx context.Context, job jobname.Name) (*status.Record, error)

	// Unrecorded reconstructs the record of the snapshot job's last run from the newest backup. The real record is missing if
	// the instance that took the backup was killed, or has not written the record yet. Pass the result of [Records.Last] as
	// last. Unrecorded returns nil if no backup is newer than last.
	//
	// In the result, Instance is empty. Missed is the number of scheduled times since last that have no backup, or 0 if last is
	// nil. The reconstructed record is not stored, so the next stored record includes this count.
	Unrecorded(ctx context.Context, last *status.Record) (*status.Record, error)

	// Add writes the record of a run. It returns [ErrRecorded] if the job already has a record for the same scheduled time.
	Add(ctx context.Context, r status.Record) error
}

// ErrRecorded means that a job's result is already stored for the same scheduled time.
var ErrRecorded = errors.New("the job history already has a result for this scheduled run")

// Survivor backs up the member on this host while the cluster has no leader.
type Survivor interface {
	// Local returns the state of the member on this host, without contacting other members. It returns nil if the host
	// has no member.
	Local(ctx context.Context) (*LocalMember, error)

	// LastEmergency returns the newest emergency backup of a member in any store, or nil.
	LastEmergency(ctx context.Context, member uint64) (*status.Backup, error)

	// SaveEmergency backs up the local member's current data to each reachable store, and returns the id of the backup.
	// It returns an error if no store received the backup.
	SaveEmergency(ctx context.Context) (id string, err error)
}

// LocalMember is the state that the member on this host reports.
type LocalMember struct {
	ID     uint64
	Name   string
	Leader uint64 // id of the member's leader; 0 if it has no leader
}
