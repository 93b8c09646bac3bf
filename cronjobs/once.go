package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// Once runs one job of one cluster now, with all its attempts, records it, and returns its error.
//
//   - Jobs that only check something, such as verify, rehearse and health, do not take the election lock. Some of them
//     can run for hours, and holding the lock would keep a newly started daemon from taking backups.
//   - A snapshot takes the cluster's election lock. If another instance holds the lock, or the holder is
//     unknown, the snapshot is taken without the lock.
//   - Prune and defrag cannot run without the lock. If another call of Once holds it, the job waits, at most until its
//     deadline. If a daemon holds the lock, Once returns an error, because the daemon runs the job itself. Once also
//     returns an error if an etcd alarm blocks the lock, because no instance can run the job.
//   - If defrag loses the lock, it waits for the lock again and repeats its run, until its deadline. The only voter of a
//     cluster cannot renew the lock while it is being defragmented. The repeated run skips the members that are done.
//
// Each run is recorded under a time, called its slot. A run that holds the lock uses the most recent scheduled time, unless the
// job has already run for that time. Any other run uses a whole second that begins after the previous run has ended. The run
// waits for that second, so that two runs never share a slot.
//
// A failure is reported when the run ends, or when its attempts have failed for [status.AlertAfter]. A job that keeps failing sends
// one event a day. If the event is not delivered, the next failed run sends it again.
//
// If ctx ends, the run stops without a grace period, and is recorded and reported as failed. A run that loses the lock leaves no record.
func (d *Daemon) Once(ctx context.Context, cluster string, job jobname.Name) (status.Record, error) {
	c, j, err := d.find(cluster, job)
	if err != nil {
		return status.Record{}, err
	}

	r, err := d.once(ctx, c, j)
	// A run that finished has already sent an event for its failure. Any other failure still needs an event.
	isUnreported := err != nil && r.Finished.IsZero()
	isQuiet := d.o.StopsQuietly && ctx.Err() != nil
	if isUnreported && !isQuiet && !errors.Is(err, errDaemonActive) {
		c.sendFailure(notify.NotRun(cluster, string(job), err))
	}
	return r, err
}

// errDaemonActive means that the active daemon runs the job itself.
var errDaemonActive = errors.New("the active daemon runs this job itself")

func (d *Daemon) once(ctx context.Context, c *cluster, j *job) (record status.Record, err error) {
	defer fail.Recover(c.log, &err)

	o, err := c.openOnce()
	if err != nil {
		return status.Record{}, fmt.Errorf("open cluster %s: %w", c.config.Name, err)
	}
	defer o.worker.Close()

	called := c.o.Now()
	record, err = d.onceWithLock(ctx, o, j)

	isStopped := err != nil && ctx.Err() != nil && record.Finished.IsZero()
	if !isStopped || d.o.StopsQuietly {
		return record, err
	}

	if record.Started.IsZero() {
		record = o.recordOfWaitingRun(ctx, j, called)
	}
	record = c.withResult(record, c.stoppedError(j, record.Started))
	o.finishRun(ctx, j, record)
	return record, err
}

// stoppedReadTimeout limits how long a stopped run reads the job's history. A pod has only 30 seconds to exit.
const stoppedReadTimeout = 3 * time.Second

// recordOfWaitingRun returns the record of a run that was stopped before its first attempt, as while it waited for the lock.
func (o *openCluster) recordOfWaitingRun(ctx context.Context, j *job, called time.Time) status.Record {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stoppedReadTimeout)
	defer cancel()

	_ = o.readLast(ctx, j) // without the history, the failure counts as new
	j.isLoaded = true

	c := o.cluster
	now := c.o.Now()
	j.skipReportedFailure(now)
	return c.newRecord(j, planUnscheduled(j.last, now), called)
}

// stoppedError describes a run of [Daemon.Once] that was stopped from outside. It includes the error of the last failed attempt.
func (c *cluster) stoppedError(j *job, started time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	stopped := fmt.Sprintf("the run was stopped after %s, before it had succeeded", status.Age(c.o.Now().Sub(started)))
	if f := j.failure; f != nil {
		return fail.WithHint(fmt.Errorf("%s: %s", stopped, f.Err), "%s", f.Advice())
	}
	return fail.WithHint(errors.New(stopped), "if a time limit or the CronJob's next run has stopped it, give the job more time\n%s",
		status.ByHand(j.Name))
}

// onceWithLock runs a job, and holds the election lock meanwhile as far as the job needs it; see [Daemon.Once].
func (d *Daemon) onceWithLock(ctx context.Context, o *openCluster, j *job) (record status.Record, err error) {
	c := o.cluster
	job := j.Name

	unlocked := election.Term{MayAct: ctx.Err}
	maxWait := j.Deadline
	switch {
	case job == jobname.Snapshot:
		maxWait = min(maxWait, lockTimeout)
	case !job.Traits().NeedsLock:
		return o.once(ctx, unlocked, j, false)
	}

	waiting, stop := context.WithCancel(ctx)
	defer stop()
	wait := time.AfterFunc(maxWait, stop)
	waitEnd := c.o.Now().Add(maxWait)
	defer wait.Stop()

	var holder string // name of the instance that holds the lock
	var ran, alarmed bool
	e := d.o.Elect(c.config, Candidate{Idle: c.isIdle, Fit: c.isEligible, Due: c.overdueTurns, Failures: c.publishedFailures,
		MayOverlap: !job.Traits().NeedsLock, // a backup too many does no harm
		Taken: func(who string) {
			holder = who
			if !job.Traits().NeedsLock || !strings.HasSuffix(who, status.OnceSuffix) {
				stop()
			}
		},
		Alarmed: func() {
			if job.Traits().NeedsLock {
				alarmed = true
				stop()
			}
		},
	})

	go c.contain("election", func() { stopOnPermanentError(waiting, e, stop) })
	e.Run(waiting, func(ctx context.Context, lock election.Term) {
		if wait.Stop() {
			record, err = o.once(ctx, lock, j, true)
			ran = true

			if job == jobname.Defrag && errors.Is(err, errInterrupted) {
				wait.Reset(waitEnd.Sub(c.o.Now()))
				return
			}
		}
		stop() // leave the election, because this instance needs to be active only once
	})

	// The time without etcd counts toward the alert, which then names the cause.
	if since, trouble := e.Trouble(); trouble != nil && !ran {
		c.mu.Lock()
		j.failure = addAttempt(nil, trouble, since)
		c.mu.Unlock()
	}

	wasInterrupted := ran && errors.Is(err, errInterrupted)
	switch why := lockError(e, holder, j); {
	case wasInterrupted && !job.Traits().NeedsLock && ctx.Err() == nil:
		// The lock was lost during the run, but etcd may still respond. Retry without the lock.
		return o.once(ctx, unlocked, j, false)
	case ran:
		return record, err
	case ctx.Err() != nil:
		err = fmt.Errorf("interrupted before it began: %w", ctx.Err())
	case alarmed:
		return record, c.alarmError(job)
	case !job.Traits().NeedsLock && !errors.Is(why, fail.ErrUsage):
		return o.once(ctx, unlocked, j, false)
	default:
		err = why
	}
	return record, fmt.Errorf("run %s of cluster %s: %w", job, c.config.Name, err)
}

// lockTimeout limits how long a snapshot waits for the election lock, which is unavailable while etcd has no quorum.
const lockTimeout = status.AlertAfter

// stopOnPermanentError calls the given function if the election lock can never be taken, for example because a file is missing.
func stopOnPermanentError(ctx context.Context, e Elector, stop func()) {
	for timer.Sleep(ctx, time.Second) == nil {
		if _, err := e.Trouble(); isPermanentElectionError(err) {
			stop()
		}
	}
}

// isPermanentElectionError reports whether waiting for the lock after err is pointless, as with an expired certificate. A failed
// safety check ([fail.ErrUnsafe]) is temporary, as in the snapshot job.
func isPermanentElectionError(err error) bool { return isFinalOrRefusal(jobname.Snapshot, err) }

// lockError returns an error that explains why a job did not get the election lock.
func lockError(e Elector, holder string, j *job) error {
	_, trouble := e.Trouble()
	errTimeout := fmt.Errorf("this instance did not get the lock for running jobs within %s", j.Deadline)

	switch {
	case isPermanentElectionError(trouble):
		return trouble
	case trouble != nil:
		return fmt.Errorf("%w: %w", errTimeout, trouble)
	case holder == "":
		return errTimeout
	case strings.HasSuffix(holder, status.OnceSuffix):
		return fail.WithHint(errTimeout, "instance %s is currently running a job for this cluster", holder)
	}
	return fail.WithHint(fmt.Errorf("%s is active: %w", holder, errDaemonActive), "while that daemon is active, %s", status.ByHand(j.Name))
}

// alarmError returns the error for a job that cannot run because an etcd alarm blocks the election lock.
func (c *cluster) alarmError(job jobname.Name) error {
	return fail.WithHint(fail.Unsafef(
		"cannot run the %s job for cluster %s: the job needs a lock in etcd, but etcd grants no locks while an alarm is active",
		job, c.config.Name),
		"%s; %s shows how to clear the alarm", status.ByHand(job), advice.Command("etcdha alarm list"))
}

// find looks up a cluster and a job by name in the configuration. It creates new runtime state for both.
func (d *Daemon) find(name string, wanted jobname.Name) (*cluster, *job, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, cc := range d.file.Clusters {
		if cc.Name != name {
			continue
		}

		c := newCluster(d, d.file, cc)
		if j := c.job(wanted); j != nil {
			return c, j, nil
		}
		return nil, nil, fail.WithHint(fail.Usagef("cluster %s has no job %s", name, wanted), "add a schedule for the job in %s",
			d.file.Path)
	}

	return nil, nil, fail.Usagef("no cluster %s in %s", name, d.file.Path)
}

// once runs a job one time. If this instance holds the election lock, the run is normally recorded under the most recent
// scheduled time. Otherwise, the run is recorded under the current time, because another instance may be about to run the job
// for the scheduled time.
func (o *openCluster) once(ctx context.Context, lock election.Term, j *job, locked bool) (status.Record, error) {
	slot := func(now time.Time) plan {
		if locked {
			return planNow(j.Job, j.last, now)
		}
		return planUnscheduled(j.last, now)
	}

	c := o.cluster
	t := &term{opened: o, lock: lock, isOnce: true, isConcurrent: !locked, onSuspicious: o.cluster.sendSuspicious}
	if !t.allows(j.Name) {
		return status.Record{}, c.alarmError(j.Name)
	}
	if locked && len(c.config.Capture) > 0 {
		c.log.Warn("--once ignores the capture setting: changes between backups are not saved", "hint",
			advice.Hintf("run %s without --once, or remove the capture setting from the configuration", advice.Command("etcdha daemon")))
	}

	err := t.load(ctx, j)
	if err != nil && !j.Name.Traits().Urgent {
		return status.Record{}, fmt.Errorf("cannot read the history of the %s job: %w", j.Name, err)
	}

	now := c.o.Now()
	j.skipReportedFailure(now)

	if err == nil && !c.awaitSlot(ctx, j, slot(now)) {
		return status.Record{}, fmt.Errorf("%w before it began", errInterrupted)
	}
	leave, ok := c.enter(ctx, j.Name)
	if !ok {
		return status.Record{}, fmt.Errorf("%w before it began", errInterrupted)
	}
	defer leave()

	p := slot(c.o.Now())
	// If the job's history could not be read, the job may already have run for its most recent scheduled time. In that case,
	// record this run under the current time.
	if err != nil {
		p = plan{slot: c.o.Now().Truncate(time.Second).UTC()}
		// Mark the job's history as loaded, although reading it failed. Otherwise, saveRecord would hold back this run's record
		// until the history can be read. A daemon can wait for that, but this process exits after the run.
		j.isLoaded = true
	}
	return t.runSlot(ctx, j, p, leave)
}

// skipReportedFailure keeps a single run from sending a reminder if the last run finished today (in UTC), and left no undelivered event.
func (j *job) skipReportedFailure(now time.Time) {
	if j.last == nil || !j.last.Undelivered && !now.Truncate(reminderPeriod).After(j.last.Finished) {
		j.notifiedSlot = now
	}
}

// awaitSlot waits until the planned start of a run, without blocking other jobs. A run may not start before the previous run's
// recorded end. The wait is therefore at most a second, unless the previous run was on a host whose clock is ahead. awaitSlot
// returns false if ctx ends first.
func (c *cluster) awaitSlot(ctx context.Context, j *job, p plan) bool {
	now := c.o.Now()
	if p.at.After(now) {
		c.log.Info("delaying the job: its last run has a timestamp that is ahead of this host's clock", "job", j.Name, "until", p.at,
			"last",
			j.last.Slot, "instance", j.last.Instance)
	}

	return c.sleep(ctx, p.at.Sub(now))
}
