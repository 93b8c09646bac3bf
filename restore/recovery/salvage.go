package recovery

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/salvage"
)

// A Salvage makes a snapshot from copies of data directories and from the backups. It runs before anything stops, so that the plan has its verdict.
type Salvage struct {
	From []*Host
	On   *Host

	File     string // of the snapshot
	Verdict  salvage.Verdict
	Revision int64     // up to which it has every acknowledged write
	Time     time.Time // of that revision; zero: not known
	Content  Content   // of the snapshot
	Err      error     // why there is no snapshot

	Unverified int // as in [salvage.Plan]
}

// SalvageDue returns the salvage whose result a plan needs, or nil.
func (v *View) SalvageDue() *Salvage {
	s := v.sourceOnHosts()
	if s.way != salvages || v.checkIdentity() != nil || v.Salvage.isOf(s.hosts) && v.salvageHost() != nil {
		return nil
	}
	on, err := v.restoreHost(&s)
	if err != nil { // the plan has it
		return nil
	}
	return &Salvage{From: s.hosts, On: on}
}

// isOf reports whether the salvage has used the present data of these hosts.
func (s *Salvage) isOf(hosts []*Host) bool {
	return s != nil && slices.EqualFunc(s.From, hosts, func(a, b *Host) bool {
		return a.Destination == b.Destination && a.Etcd.Data.Last == b.Etcd.Data.Last
	})
}

// salvageHost returns the host that has the snapshot, or nil if it is lost.
func (v *View) salvageHost() *Host {
	return first(v.where(func(h *Host) bool { return h.Destination == v.Salvage.On.Destination }))
}

// prefersSalvage reports whether the store has nothing better. An error that says nothing about the data, such as a full disk, is no reason to lose them.
func (v *View) prefersSalvage() bool {
	if v.Salvage.Err != nil {
		return !errors.Is(v.Salvage.Err, fail.ErrVerification)
	}
	return v.Backup == nil || v.Salvage.Revision >= v.storeEnd().Revision || v.Salvage.Content.otherInstallation(v.Backup.state())
}

// completed returns the state of damaged data, with what only their snapshot shows.
func (s *Salvage) completed(state State) *State {
	if state.UID == "" && s.Err == nil {
		state.UID, state.InstalledAt, state.APIServers = s.Content.UID, s.Content.InstalledAt, s.Content.APIServers
		state.Size = max(state.Size, s.Content.Size)
	}
	if s.Err == nil {
		state.KubeadmServers, state.KubeadmUnread = s.Content.KubeadmServers, s.Content.KubeadmUnread
	}
	state.Storage = cmp.Or(s.Content.Storage, state.Storage)
	return &state
}

// isComplete reports whether the snapshot has every acknowledged write. A cluster may have been restored from moved data, and have gone on.
func (s *Salvage) isComplete() bool {
	return s.Verdict == salvage.Complete && !slices.ContainsFunc(s.From, func(h *Host) bool { return h.Etcd.Data.Moved })
}
