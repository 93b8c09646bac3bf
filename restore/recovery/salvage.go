package recovery

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/salvage"
)

// A Salvage builds a snapshot from copies of the members' data directories and from the backups. It runs before the
// recovery stops any program. The plan can therefore take into account how complete the snapshot is, which the field
// Verdict says.
type Salvage struct {
	From []*Host
	On   *Host

	File     string // path of the resulting snapshot
	Verdict  salvage.Verdict
	Revision int64     // the snapshot has every acknowledged write up to this revision
	Time     time.Time // when Revision was written; zero if unknown
	Content  Content
	Err      error // why the salvage failed

	Unverified int // number of values without a second copy to compare with
}

// SalvageDue returns the salvage that must run before a plan can be made, or nil.
func (v *View) SalvageDue() *Salvage {
	s := v.sourceOnHosts()
	if s.mode != modeSalvage || v.checkIdentity() != nil {
		return nil
	}
	if v.Salvage.isOf(s.hosts) && v.salvageHost() != nil { // the last salvage is still valid
		return nil
	}

	on, err := v.restoreHost(&s)
	if err != nil { // [View.Plan] reports this error
		return nil
	}
	return &Salvage{From: s.hosts, On: on}
}

// isOf reports whether the salvage was made from the current data of these hosts.
func (s *Salvage) isOf(hosts []*Host) bool {
	return s != nil && slices.EqualFunc(s.From, hosts, func(a, b *Host) bool {
		return a.Destination == b.Destination && a.Etcd.Data.Last == b.Etcd.Data.Last
	})
}

// salvageHost returns the host that has the salvaged snapshot, or nil if that host has disconnected.
func (v *View) salvageHost() *Host {
	return first(v.where(func(h *Host) bool { return h.Destination == v.Salvage.On.Destination }))
}

// prefersSalvage reports whether to restore the salvaged data instead of the backup. It also reports true if the salvage failed
// for another reason than damaged data, such as a full disk. Falling back to the backup would then discard data that can still be
// salvaged.
func (v *View) prefersSalvage() bool {
	if v.Salvage.Err != nil {
		return !errors.Is(v.Salvage.Err, fail.ErrVerification)
	}
	return v.Backup == nil || v.Salvage.Revision >= v.storeEnd().Revision || v.Salvage.Content.otherInstallation(v.Backup.state())
}

// completeState returns a copy of the state of damaged data, with missing fields filled in from the salvaged snapshot.
func (s *Salvage) completeState(state State) *State {
	if state.UID == "" && s.Err == nil {
		state.UID = s.Content.UID
		state.InstalledAt = s.Content.InstalledAt
		state.APIServers = s.Content.APIServers
		state.Size = max(state.Size, s.Content.Size)
	}
	if s.Err == nil {
		state.KubeadmServers = s.Content.KubeadmServers
		state.KubeadmUnread = s.Content.KubeadmUnread
	}
	state.Storage = cmp.Or(s.Content.Storage, state.Storage)
	return &state
}

// isComplete reports whether the snapshot has every acknowledged write.
func (s *Salvage) isComplete() bool { return s.Verdict == salvage.Complete }
