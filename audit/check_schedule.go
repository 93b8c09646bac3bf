package audit

import (
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status"
)

// judgeScheduled checks that something takes backups regularly. If it finds no schedule, the verdict is [NotChecked],
// because a schedule may exist on another host.
//
// An etcdha DaemonSet without a ready Pod causes a warning even if the store has records of backup jobs. Those records
// may date from before the DaemonSet lost its Pods.
func judgeScheduled(o *observation, r *Result) {
	for _, reason := range status.JudgeDaemons(*o.cluster(o.stores), o.at) {
		r.warn(reason.Hint, "%s", reason.Text)
	}

	all := slices.Concat(o.schedules, o.recordedSchedules())
	if slices.ContainsFunc(all, func(s schedule) bool { return s.paused == "" }) {
		if len(o.idleDaemonSets) == 0 {
			return
		}
		all = nil
	}

	all = append(all, o.idleDaemonSets...)
	for _, s := range all {
		r.warn(s.resume, "%s takes no backups: %s", s.name, s.paused)
	}

	if len(r.Findings) == 0 && !o.lacks(r, backups) {
		r.needs("the backup schedule: the store shows no daemon activity, and no CronJob, cron job or systemd timer for backups was found. " +
			"Run etcdha on the host that takes the backups")
	}
}

// recordedSchedules returns the schedules that have left job records in the stores. Daemons write these records, and so
// do CronJobs that run the daemon's jobs.
func (o *observation) recordedSchedules() []schedule {
	var all []schedule
	for _, s := range o.stores {
		if s.lastSave.Instance == "" {
			continue
		}

		found := schedule{name: "the daemon on " + s.lastSave.Instance}
		if s.lastSave.Slot.Before(o.expectedBackup()) {
			found.paused = "its last run was " + status.Age(o.at.Sub(s.lastSave.Slot)) + " ago"
			found.resume = advice.Hintf("make sure that the daemon is running, and check its schedule: %s",
				advice.Command("etcdha daemon check --config /etc/etcdha/config.yaml"))
		}
		all = append(all, found)
	}

	return all
}
