package cronjobs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

func TestInspectExcusesOnlyANewAuditOfADaemon(t *testing.T) {
	const day = 24 * time.Hour
	daemons := status.Daemons{{Name: "a"}}

	for name, c := range map[string]struct {
		job       jobname.Name
		age       time.Duration // of the configuration
		daemons   status.Daemons
		isLink    bool
		isOverdue bool
	}{
		"just added":            {jobname.Audit, time.Minute, daemons, false, false},
		"added three days ago":  {jobname.Audit, 3 * day, daemons, false, true},
		"dated in the future":   {jobname.Audit, -30 * day, daemons, false, true},
		"left to a CronJob":     {jobname.Audit, time.Minute, nil, false, true},
		"in a new pod":          {jobname.Audit, time.Minute, daemons, true, true},
		"another job, any edit": {jobname.Prune, time.Minute, daemons, false, true},
	} {
		tell(t, "2026-03-10T09:00:00Z", func(w *world) {
			file := filepath.Join(w.t.TempDir(), "config.yaml")
			expect.NoError(w.t, os.WriteFile(file, nil, 0o600))
			expect.NoError(w.t, os.Chtimes(file, time.Time{}, time.Now().Add(-c.age)))
			if c.isLink {
				expect.NoError(w.t, os.Symlink(file, file+".link"))
				file += ".link"
			}

			w.sees = func(o *status.Observation) { o.Daemons = c.daemons }
			w.stores = []status.Store{{Name: "s", Read: time.Now(), Backups: []status.Backup{{Started: time.Now().Add(-30 * day)}}}}
			n := w.node("a", stored(named("c", w.job(c.job, "30 6 * * *")), "s"))
			n.Daemon.file.Path = file

			seen := n.Inspect(w.t.Context()).Clusters[0]

			expect.Equal(w.t, name, seen.Overdue(seen.Job(c.job)), c.isOverdue)
		})
	}
}
