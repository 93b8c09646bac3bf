package recovery

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// clocksApart is how far the clocks of the hosts may differ.
const clocksApart = 30 * time.Second

// Obstacles returns what would prevent a recovery of a cluster that serves, if all disks were lost now.
func (v *View) Obstacles() (all []error) {
	s := v.source()
	for _, u := range filter(v.missing(&s), func(u *Unreachable) bool { return !v.isDeclaredGone(u) }) {
		all = append(all, fmt.Errorf("%s does not answer: %w", u.Label(), u.Err))
	}
	for _, h := range v.Hosts {
		if all = append(all, v.obstacle(h, nil)); v.shouldVote(h, &s) {
			all = append(all, h.checkRoom(s.state.Size))
		}
	}
	byClock := func(a, b *Host) int { return a.Clock.Compare(b.Clock) }
	behind, ahead := slices.MinFunc(v.Hosts, byClock), slices.MaxFunc(v.Hosts, byClock)
	if apart := ahead.Clock.Sub(behind.Clock); apart > clocksApart {
		all = append(all, fmt.Errorf("the clock on %s is %s ahead of the clock on %s", ahead.Name, apart.Round(time.Second), behind.Name))
	}
	if v.Backup == nil {
		h := v.BestInformed()
		all = append(all, fail.WithHint(errors.New("no host can read a backup: "+h.BackupErr), "%s", h.BackupHint))
	} else if v.lacksBackup(&s) {
		all = append(all, fail.WithHint(fmt.Errorf("the newest backup, %s, was taken before this cluster was restored, "+
			"or it belongs to a separately restored copy of the cluster", v.Backup.ID), "%s", v.saveByHand()))
	} else if errors.Join(all...) == nil {
		_, err := v.withoutData().Plan()
		all = append(all, err)
	}
	return filter(all, func(err error) bool { return err != nil })
}

// BestInformed returns the host that knows the most about why there is no backup. A host without the store knows the least.
func (v *View) BestInformed() *Host {
	return v.Hosts[max(0, slices.IndexFunc(v.Hosts, func(h *Host) bool { return h.BackupHint != "" }))]
}

func (v *View) withoutData() *View {
	lost := v.clone()
	for _, h := range lost.Hosts {
		h.Etcd.Serving, h.Etcd.Data, h.APIServer.Ready = nil, nil, false
	}
	return lost
}
