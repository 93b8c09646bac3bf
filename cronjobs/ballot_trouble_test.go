package cronjobs

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// An error that keeps an instance from taking part in the election is shown before all others while it lasts, and replaces the
// oldest one.
func TestFleetShowsTroubleOfTheElection(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		b := w.ballot("c")
		n := w.start("a", named("c", w.job(jobname.Verify, "0 * * * *")))
		w.until("08:59:40")
		if got := n.of("c").Troubles; len(got) != 0 {
			t.Errorf("at first: %+v", got)
		}
		for i := range status.MaxTroubles {
			n.clusters[0].addTrouble(fmt.Sprint("activity ", i), numbered(i))
		}
		b.fails(fail.WithHint(errors.New("another instance has the name a"), "give each of them a name"))
		began := time.Now()
		w.until("09:10:00")
		got := n.of("c").Troubles
		want := status.Trouble{
			Time: began, What: "election", Err: "another instance has the name a", Hint: advice.Prose("give each of them a name"),
		}
		if len(got) != status.MaxTroubles || !reflect.DeepEqual(got[0], want) {
			t.Errorf("%d errors, the first is %+v, want %+v", len(got), got[0], want)
		}
		if newest, oldest := numbered(status.MaxTroubles-1).Error(), numbered(1).Error(); got[1].Err != newest || got[len(got)-1].Err != oldest {
			t.Errorf("then %q to %q, want %q to %q", got[1].Err, got[len(got)-1].Err, newest, oldest)
		}
		b.fails(nil)
		got = n.of("c").Troubles
		if len(got) != status.MaxTroubles {
			w.t.Fatalf("got %d troubles in the end, want %d: %+v", len(got), status.MaxTroubles, got)
		}
		expect.Equal(t, "subject of the first trouble", got[0].What, "activity 19")
		expect.Equal(t, "error of the last trouble", got[len(got)-1].Err, numbered(0).Error())
		n.stop()
	})
}
