package election_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/status"
)

// The member on a host is replaced by one with the highest id. The entry on the attendance list names the new
// member, and the order under an alarm follows that.
func TestEntryFollowsReplacedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		first, second, third := startThree(w)
		w.mu.Lock()
		w.voters = []uint64{second.self.Member, third.self.Member, 44, 55}
		w.mu.Unlock()
		first.replace(44)
		third.replace(55)
		time.Sleep(retry + spare + time.Second)
		if a, err := second.now.Attending(t.Context()); err != nil || len(a.Instances) != 3 {
			t.Errorf("on the list: %+v, %v", a.Instances, err)
		} else {
			for _, i := range a.Instances {
				if want := map[string]uint64{first.self.Name: 44, second.self.Name: second.self.Member, third.self.Name: 55}[i.Name]; i.Member != want {
					t.Errorf("%s is listed beside %d, not %d", i.Name, i.Member, want)
				}
			}
		}
		w.expect(first, false) // the lock does not depend on the member
		time.Sleep(lease)
		w.setAlarm(true)
		first.kill()
		w.within(bound+2*retry, second)
		second.kill()
		w.within(bound+2*retry, third)
	})
}

// The entry on the attendance list is removed only after the work that relied on it has stopped.
func TestEntryOutlivesItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11)
		one := w.host("cp-1", 11)
		w.start(one)
		time.Sleep(2 * lease)
		one.replace(22)
		listed := func() (member uint64) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if k := w.keys["cp-1"]; k != nil {
				member = k.value.Member
			}
			return member
		}
		began := time.Now()
		for listed() == 11 {
			time.Sleep(50 * time.Millisecond)
		}
		if took := time.Since(began); took < spare || took > spare+2*retry {
			t.Errorf("the entry was gone after %s", took)
		}
		time.Sleep(time.Second)
		if member := listed(); member != 22 {
			t.Errorf("then it was listed with the member %d", member)
		}
	})
}

// No instance hands over to an instance that exists for one run only.
func TestNoHandoverToSingleRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22)
		once := "" // a name that the cluster would prefer
		for n := 0; once == "" || election.Prefer("production", []string{"cp-1", once}) != once; n++ {
			once = fmt.Sprintf("job-%d%s", n, status.OnceSuffix)
		}
		one, run := w.host("cp-1", 11), w.host(once, 22)
		w.start(one)
		time.Sleep(2 * lease)
		w.start(run)
		time.Sleep(6 * lease)
		if a, err := one.now.Attending(t.Context()); err != nil || len(a.Instances) != 2 {
			t.Errorf("on the list: %+v, %v", a.Instances, err)
		}
		w.expect(one, false)
	})
}
