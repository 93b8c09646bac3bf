//go:build linux

package controlplane

import (
	"flag"
	"math/rand/v2"
	"testing"
)

var (
	daemonsSeed   = flag.Uint64("daemons-seed", 1, "seed of the failures in TestThreeDaemons")
	daemonsRounds = flag.Int("daemons-rounds", 6, "number of the failures")
)

// Three daemons on the hosts of three members of etcd, and a store on a fourth host. The active daemon fails
// again and again. Two never act at the same time, each slot is run once or reported as missed, and the next
// daemon is active within the limit of the election.
func TestThreeDaemons(t *testing.T) {
	t.Parallel() // it mostly waits for leases
	f := newFleet(t)
	w := f.store.watch(t)
	for _, d := range f.daemons {
		d.run()
	}

	t.Logf("played by -daemons-seed=%d -daemons-rounds=%d", *daemonsSeed, *daemonsRounds)
	rnd := rand.New(rand.NewPCG(*daemonsSeed, 0))
	var order []failure
	for range *daemonsRounds {
		if len(order) == 0 {
			for _, k := range rnd.Perm(len(failures)) {
				order = append(order, failures[k])
			}
		}
		moment := order[0].worst
		if moment == "" || rnd.IntN(3) == 0 {
			moment = moments[rnd.IntN(len(moments))]
		}
		f.round(t, order[0], moment)
		order = order[1:]
	}

	f.underAlarm(t, w)
	f.judge(t, w)
}
