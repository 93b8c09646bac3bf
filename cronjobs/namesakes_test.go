package cronjobs

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
)

func TestNamesakeIsToldOnce(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.ballot("c").give("a")
		n := w.start("a", stored(named("c", w.job(jobname.Verify, "@yearly")), "s3"))
		for _, until := range []string{"09:10:00", "09:20:00"} {
			other := []status.Namesake{{Lineage: "c1-b", Backup: "before " + until, Writer: "staging"}}
			w.change(func() { w.stores = []status.Store{{Name: "s3", Read: time.Now(), Namesakes: other}} })
			w.until(until)
		}
		n.stop()
		if told := w.told(); len(told) != 1 || !strings.Contains(told[0], "a notice: c: another cluster saves backups under this name in s3") {
			t.Errorf("told: %q", told)
		}
	})
}
