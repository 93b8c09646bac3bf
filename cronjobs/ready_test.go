package cronjobs

import (
	"errors"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/status/jobname"
)

// A daemon is ready when it can run the jobs of any cluster, whether or not they succeed.
func TestReady(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		missing := map[string]bool{"c": true, "d": true}
		w.opens = func(c config.Cluster) error {
			if missing[c.Name] {
				return errors.New("no key")
			}
			return nil
		}
		ready := func(n *node, want string) {
			t.Helper()
			got := ""
			if err := n.Ready(); err != nil {
				got = err.Error()
			}
			if got != want {
				t.Errorf("at %s it is %q, want %q", time.Now().UTC().Format(time.TimeOnly), got, want)
			}
		}
		job := w.job(jobname.Snapshot, "0 * * * *")
		n := w.node("a", named("c", job), named("d", job))
		ready(n, "not started yet")
		n.run()
		w.until("08:51:00")
		ready(n, "cannot start the jobs of any of the 2 clusters")
		w.change(func() {
			missing["d"] = false
			w.do = takes(2 * time.Hour) // longer than its deadline
		})
		w.until("12:00:00")
		ready(n, "") // although there is no backup, and the key for c is missing
		n.stop()
		ready(n, "ending")
	})
}
