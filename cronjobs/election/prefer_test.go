package election_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/fail"
)

// Three hundred clusters spread over three instances. If one instance leaves, only its clusters move, and
// they spread over the other two.
func TestClustersSpread(t *testing.T) {
	names := []string{"cp-1", "cp-2", "cp-3"}
	before, after := map[string]int{}, map[string]int{}
	for n := range 300 {
		cluster := fmt.Sprintf("cluster-%d", n)
		was, is := election.Prefer(cluster, names), election.Prefer(cluster, names[:2])
		before[was]++
		if was == "cp-3" {
			after[is]++
		} else if is != was {
			t.Errorf("%s moves from %s to %s", cluster, was, is)
		}
		if other := election.Prefer(cluster, []string{"cp-3", "cp-1", "cp-2"}); other != was {
			t.Errorf("%s prefers %s or %s, depending on the order", cluster, was, other)
		}
	}

	for _, name := range names {
		if n := before[name]; n < 60 || n > 140 {
			t.Errorf("%s has %d of 300", name, n)
		}
	}
	if n := after["cp-1"]; n < before["cp-3"]/4 || n > before["cp-3"]*3/4 {
		t.Errorf("%d clusters of cp-3, of which %d move to cp-1", before["cp-3"], n)
	}

	if name := election.Prefer("production", nil); name != "" {
		t.Errorf("without instances: %q", name)
	}
}

// Which instance acts while an alarm forbids a lock. Each case has the list, the instance, and how many
// instances had time for the due backup.
func TestWhichInstanceActsUnderAnAlarm(t *testing.T) {
	in := func(name string, member uint64) election.Instance {
		return election.Instance{Name: name, Member: member}
	}
	list := func(l ...election.Instance) []election.Instance { return l }

	for _, c := range []struct {
		name string
		list []election.Instance
		self election.Instance
		due  int
		acts bool
	}{
		{"on the list, with the lowest voter", list(in("z", 20), in("a", 30)), in("z", 20), 0, true},
		{"on the list, with another voter", list(in("z", 20), in("a", 30)), in("a", 30), 0, false},
		{"on the list, a voter comes before no member", list(in("z", 30), in("a", 0)), in("z", 30), 0, true},
		{"on the list, no member comes after a voter", list(in("z", 30), in("a", 0)), in("a", 0), 0, false},
		{"on the list, no member, first by name", list(in("b", 0), in("a", 0)), in("a", 0), 0, true},
		{"on the list, no member, second by name", list(in("b", 0), in("a", 0)), in("b", 0), 0, false},
		{"on the list, a learner counts as no member", list(in("b", 5), in("a", 0)), in("a", 0), 0, true},
		{"not on the list, which has another instance", list(in("a", 30)), in("z", 10), 0, false},
		{"empty list, lowest voter", nil, in("z", 10), 0, true},
		{"empty list, second voter", nil, in("a", 20), 0, false},
		{"empty list, second voter, and the first had time for the backup", nil, in("a", 20), 1, true},
		{"empty list, third voter, and only the first had time", nil, in("a", 30), 1, false},
		{"empty list, third voter, and both others had time", nil, in("a", 30), 2, true},
		{"a backup is due, and the list has another instance", list(in("z", 20)), in("a", 30), 2, false},
		{"empty list, no member", nil, in("a", 0), 0, true},
		{"empty list, learner", nil, in("a", 5), 0, true},
	} {
		attends := slices.Contains(c.list, c.self)
		a := election.Attendance{Instances: c.list, Voters: []uint64{30, 10, 20}, Self: &c.self}
		if acts := election.Acts(a, attends, c.due); acts != c.acts {
			t.Errorf("%s: %t", c.name, acts)
		}
	}

	left := in("a", 10)
	if election.Acts(election.Attendance{Instances: list(left), Voters: []uint64{10}, Self: &left}, false, 2) {
		t.Error("acts by the entry of the previous process")
	}
	if election.Acts(election.Attendance{Voters: []uint64{10}}, false, 2) {
		t.Error("acts without knowing the member on its host")
	}
	if election.Acts(election.Attendance{Voters: []uint64{10}, Self: &left, Active: "cp-2"}, false, 2) {
		t.Error("acts although another instance has the lock")
	}
}

// Of the instances on a list, exactly one acts, and none that is not on it.
func TestExactlyOneOnTheListActs(t *testing.T) {
	r := rand.New(rand.NewPCG(6, 6))
	for range 2000 {
		voters := []uint64{r.Uint64(), r.Uint64(), r.Uint64()}
		var all []election.Instance
		for n := range 1 + r.IntN(5) {
			i := election.Instance{Name: fmt.Sprintf("cp-%d", r.IntN(1000)*10+n)}
			if n < len(voters) && r.IntN(2) == 0 {
				i.Member = voters[n]
			}
			all = append(all, i)
		}
		on := 1 + r.IntN(len(all))
		var acting []string
		for n, i := range all {
			if election.Acts(election.Attendance{Instances: all[:on], Voters: voters, Self: &i}, n < on, 0) {
				acting = append(acting, i.Name)
			}
		}
		if len(acting) != 1 {
			t.Fatalf("instances %v, the first %d on the list, voters %v: %v act", all, on, acting, voters)
		}
	}
}

func TestInvalidDurations(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		lease, renew, retry time.Duration
		why                 string
	}{
		{election.DefaultLeaseDuration, election.DefaultRenewDeadline, election.DefaultRetryPeriod, ""},
		{5 * s, 3 * s, 2 * s, ""},
		{3 * s, 2500 * time.Millisecond, 2 * s,
			"the lease duration (3s) must exceed the renew deadline (2.5s) by at least the retry period (2s), " +
				"so that jobs have time to stop"},
		{10 * s, 10 * s, 2 * s, "the lease duration (10s) must be longer than the renew deadline (10s)"},
		{15 * s, 2400 * time.Millisecond, 2 * s, "the renew deadline (2.4s) must be longer than 1.2 times the retry period (2s)"},
		{15 * s, 10 * s, 0, "the retry period must be positive, got 0s"},
		{15 * s, 10 * s, -s, "the retry period must be positive, got -1s"},
		{2500 * time.Millisecond, 2 * s, s, "the lease duration must be a whole number of seconds, got 2.5s"},
		{0, 0, 0, "the retry period must be positive, got 0s"},
	} {
		switch err := election.Check(c.lease, c.renew, c.retry); {
		case c.why == "" && err != nil:
			t.Errorf("%s, %s, %s: %v", c.lease, c.renew, c.retry, err)
		case c.why != "" && !errors.Is(err, fail.ErrUsage):
			t.Errorf("%s, %s, %s: %v, want a usage error", c.lease, c.renew, c.retry, err)
		case c.why != "" && err.Error() != c.why:
			t.Errorf("%s, %s, %s: %v, want %s", c.lease, c.renew, c.retry, err, c.why)
		}
	}
}
