package recovery

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// maxClockSkew is how far the clocks of the hosts may differ.
const maxClockSkew = 30 * time.Second

// Obstacles returns the problems that would prevent a recovery if the running cluster lost all of its disks now.
func (v *View) Obstacles() (all []error) {
	s := v.source()
	for _, u := range filter(v.missing(&s), func(u *Unreachable) bool { return !v.isDeclaredGone(u) }) {
		all = append(all, fmt.Errorf("%s does not answer: %w", u.Label(), u.Err))
	}

	for _, h := range v.Hosts {
		all = append(all, v.obstacle(h, nil))
		if v.shouldVote(h, &s) {
			all = append(all, h.checkFreeSpace(s.state.Size))
		}
	}

	byClock := func(a, b *Host) int { return a.Clock.Compare(b.Clock) }
	behind := slices.MinFunc(v.Hosts, byClock)
	ahead := slices.MaxFunc(v.Hosts, byClock)
	if apart := ahead.Clock.Sub(behind.Clock); apart > maxClockSkew {
		all = append(all, fmt.Errorf("the clock on %s is %s ahead of the clock on %s", ahead.Name, apart.Round(time.Second), behind.Name))
	}

	if v.Backup == nil {
		h := v.BestInformed()
		all = append(all, fail.WithHint(errors.New("no host can read a backup: "+h.BackupErr), "%s", h.BackupAdvice()))
	} else if v.lacksBackup(&s) {
		all = append(all, fail.WithHint(fmt.Errorf(
			"the newest backup, %s, was taken before this cluster was restored, or it belongs to a separately restored copy of the cluster",
			v.Backup.ID), "%s", v.saveByHand()))
	} else if errors.Join(all...) == nil {
		_, err := v.withoutData().Plan()
		all = append(all, err)
	}

	return filter(all, func(err error) bool { return err != nil })
}

// BestInformed returns the host with the most helpful explanation of why no backup was found. It prefers a host with a
// hint, because other hosts may not have the store at all.
func (v *View) BestInformed() *Host {
	return v.Hosts[max(0, slices.IndexFunc(v.Hosts, func(h *Host) bool { return h.BackupHint != "" }))]
}

// withoutData returns a copy of the view in which every host has lost its data.
func (v *View) withoutData() *View {
	lost := v.clone()
	for _, h := range lost.Hosts {
		h.Etcd.Serving = nil
		h.Etcd.Data = nil
		h.APIServer.Ready = false
	}
	return lost
}
