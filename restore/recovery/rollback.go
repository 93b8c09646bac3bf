package recovery

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// A Rollback replaces a cluster with its own past. It differs from other recoveries only until the data are restored: they then have the
// highest revision, and so count as the newest. The [Roster] keeps it until it has ended, and [RollbackFile] from the restore on.
type Rollback struct {
	At       string `json:"at"`                 // a time in RFC 3339, or the id of a backup
	Relative string `json:"relative,omitempty"` // what the user typed, if that was a duration

	From  uint64 `json:"from"`            // id of the cluster that is replaced; 0: its data were lost
	Above int64  `json:"above"`           // a revision that it had not reached at the beginning; later rollbacks have higher ones
	Saved *Saved `json:"saved,omitempty"` // its last backup, taken without kube-apiservers

	Result uint64    `json:"result,omitempty"` // id of the restored cluster
	Ended  time.Time `json:"ended,omitzero"`
	// Unfinished means that steps were left at that time.
	Unfinished bool `json:"unfinished,omitempty"`
}

// Saved is the output of [SavePresent]: a part of the manifest of the backup.
type Saved struct {
	ID       string `json:"id"`
	Revision int64  `json:"revision"`
	Cluster  struct {
		Lineage string `json:"lineage"`
	} `json:"cluster"`
}

// ParseSaved parses the output of [SavePresent].
func ParseSaved(printed string) (*Saved, error) {
	saved := new(Saved)
	return saved, json.Unmarshal([]byte(printed), saved)
}

// RollbackFile has the last [Rollback] whose data were restored, in JSON.
const RollbackFile = "/var/lib/etcdha-rollback.json"

// isSame reports whether two command lines ask for the same. A duration means another time in each call.
func (r *Rollback) isSame(other Rollback) bool {
	return r.At == other.At || r.Relative != "" && r.Relative == other.Relative
}

// isPending reports whether the data still have to be restored. r may be nil.
func (r *Rollback) isPending(s *source) bool {
	return r != nil && s.state.Revision-r.Above < RestoredRevision
}

// awaitsBackup reports whether the present has yet to be saved. Until then, a rollback does not stop etcd.
func (r *Rollback) awaitsBackup() bool { return r.Saved == nil && r.From != 0 }

// CurrentRollback returns the rollback of this call, or else an unfinished one, or nil.
func (v *View) CurrentRollback() *Rollback {
	all := []*Rollback{v.Rollback}
	for _, h := range v.Hosts {
		all = append(all, cmp.Or(h.Roster, new(Roster)).Rollback)
	}
	all = filter(all, func(r *Rollback) bool { return r != nil && !v.hasEnded(r) })
	if len(all) == 0 {
		return nil
	}
	savedAt := func(r *Rollback) int64 { return cmp.Or(r.Saved, new(Saved)).Revision }
	return slices.MaxFunc(all, func(a, b *Rollback) int {
		return cmp.Or(cmp.Compare(a.Above, b.Above), cmp.Compare(savedAt(a), savedAt(b)))
	})
}

// hasEnded reports whether a rollback in a roster has finished, or was given up for a plain recovery that has restored the present.
func (v *View) hasEnded(r *Rollback) bool {
	records := filter(v.recordedRollbacks(), func(last *Rollback) bool { return last.Above == r.Above && last.From == r.From })
	if len(records) > 0 {
		return slices.ContainsFunc(records, func(last *Rollback) bool { return !last.Unfinished })
	}
	return r != v.Rollback && r.awaitsBackup() && !r.isPending(new(v.source()))
}

// rollbackRecord returns the content of [RollbackFile], or nil unless a host has the data of a rollback.
func (v *View) rollbackRecord(now time.Time) *Rollback {
	r, s := v.RolledBack(), v.source()
	if r == nil || s.way < starts {
		return nil
	}
	record := *r
	record.Result, record.Ended = s.state.Cluster, now
	return &record
}

func (v *View) recordedRollbacks() (all []*Rollback) {
	for _, h := range v.where(func(h *Host) bool { return h.RolledBack != nil }) {
		all = append(all, h.RolledBack)
	}
	return all
}

// GoesBack reports whether the user has asked for a rollback whose data are not restored yet.
func (v *View) GoesBack() bool { return v.Rollback.isPending(new(v.source())) }

// RolledBack returns the rollback whose data the hosts have now, or nil.
func (v *View) RolledBack() *Rollback {
	if r := v.CurrentRollback(); !r.isPending(new(v.source())) {
		return r
	}
	return nil
}

// BeginRollback returns the value for [Options.Rollback]: an interrupted rollback to the same moment, or a new one. It needs a view
// with the newest backup. The step, which may be nil, takes a backup at once: only the live cluster may still have the moment.
func (v *View) BeginRollback(wanted Rollback, now time.Time) (*Rollback, *Step, error) {
	s, unfinished := v.source(), v.CurrentRollback()
	if err := v.checkIdentity(); err != nil {
		return nil, nil, err
	}
	if err := v.checkRivals(&s); err != nil {
		return nil, nil, err
	}
	if err := errors.Join(v.checkNotForced(), v.checkOneGroup(&s)); err != nil { // a backup of one part would become the newest
		return nil, nil, err
	}
	if err := v.checkCanSave(); err != nil {
		return nil, nil, err
	}
	if unfinished != nil && unfinished.isSame(wanted) {
		return unfinished, nil, nil
	}
	if err := v.checkNotRepeated(&s, wanted, now); err != nil {
		return nil, nil, err
	}
	if err := v.checkAllSeen(); err != nil {
		return nil, nil, err
	}
	wanted.Above = v.highestRevision() + 1
	for _, last := range v.recordedRollbacks() {
		wanted.Above = max(wanted.Above, last.Above+1)
	}
	if s.way > restores {
		wanted.From = s.state.Cluster
	}
	if unfinished.isPending(&s) {
		wanted.Saved = unfinished.Saved
	}
	if s.way != serves {
		return &wanted, nil, nil
	}
	step, err := v.savePresent(&s)
	return &wanted, step, err
}

// checkCanSave refuses a rollback without new backups. It could not be undone, and the store would still end with the replaced data.
func (v *View) checkCanSave() error {
	if !v.lacksSaveKey() {
		return nil
	}
	return fail.WithHint(fail.Usagef("cannot roll back with --at: the key to encrypt or sign backups is missing. "+
		"The key is needed because a rollback saves new backups of the cluster"),
		"pass the --encrypt-to and --sign-key that you use for backups, or run this on a host with the configuration and its keys")
}

// checkNotRepeated refuses the command line that has made the present cluster. A duration counts as the same line for a day.
func (v *View) checkNotRepeated(s *source, wanted Rollback, now time.Time) error {
	for _, last := range filter(v.recordedRollbacks(), func(r *Rollback) bool { return r.Result == s.state.Cluster }) {
		isRepeated := last.At == wanted.At || last.isSame(wanted) && now.Sub(last.Ended) < unfinished.RosterLife
		if isRepeated && !v.replaces(s.state) {
			return fail.WithHint(fail.Unsafef("the cluster was already rolled back to %s (that rollback finished at %s)", last.At,
				clock(last.Ended)),
				"nothing was changed; to roll back again and lose all writes since the last rollback, add: --replace %s\n"+
					"to bring back missing members, omit --at", s.state.Fingerprint())
		}
	}
	return nil
}

// checkNoRollback keeps a plain recovery from starting the data that an interrupted rollback may have replaced already. The host with
// the restored data may be lost, or only not seen.
func (v *View) checkNoRollback(s *source) error {
	r := v.CurrentRollback()
	if !r.isPending(s) || s.way == serves {
		return nil
	}
	if r.awaitsBackup() {
		return nil
	}
	return fail.WithHint(fail.Unsafef("the rollback to %s has not finished", r.At),
		"to continue, add: --at %s\nto abandon the rollback and keep the data written after that point, "+
			"remove %s on each host, and repeat the command",
		r.At, RosterFile)
}

// checkNotReplaced refuses the data that a rollback has replaced, as from a store that lacks the backups since.
func (v *View) checkNotReplaced(s *source) error {
	seen := later(s.state.InstalledAt, cmp.Or(v.Backup, new(Backup)).Started) // a later cluster can have the same id
	for _, last := range v.recordedRollbacks() {
		isReplaced := last.From != 0 && s.state.Cluster == last.From
		if isReplaced && s.way != serves && seen.Before(last.Ended) {
			return fail.WithHint(fail.Unsafef("the newest data that etcdha found is from before an earlier rollback. "+
				"That rollback, to %s, discarded this data", last.At),
				"specify the store that has the backups taken since %s, or roll back again with --at %s\nto use the discarded data "+
					"anyway, remove %s on each host",
				clock(last.Ended), last.At, RollbackFile)
		}
	}
	return nil
}

// goBack returns the next step of a rollback, up to the restore. s is the present, whose members stay.
func (v *View) goBack(s *source) (*Step, error) {
	if err := v.checkRestore(s); err != nil {
		return nil, err
	}
	if err := v.checkBackup(); err != nil {
		return nil, err
	}
	if err := v.checkCanSave(); err != nil {
		return nil, err
	}
	if err := v.checkKeys(s); err != nil {
		return nil, err
	}
	isSaved := v.isPresentSaved(s)
	stopped := newStep(StopAPIServer, v.where(func(h *Host) bool { return h.APIServer.Enabled }), stopAPIServer)
	switch {
	case s.way == serves && !v.hasDone(SavePresent):
		step, err := v.savePresent(s)
		return cmp.Or(stopped, step), err
	case s.way == starts && !isSaved:
		step, err := v.start(s)
		return cmp.Or(stopped, step), err
	case s.way == salvages && !isSaved:
		hint := "first run this command without --at to recover the cluster, then repeat it with --at"
		if v.checkNoRollback(s) != nil {
			hint = "remove " + RosterFile + " on each host; then run this command twice: first without --at, then with --at"
		}
		return nil, fail.WithHint(fail.Unsafef("the current state cannot be backed up: too few members have intact data to form a "+
			"majority"), "%s", hint)
	}
	past := source{way: s.way, state: new(*s.state)}
	past.state.Size, past.state.Storage = v.Backup.state().Size, v.restoredStorage(s)
	past.state.Users = v.Backup.state().Users
	if s.way == salvages { // the salvage is not used
		past.way = starts
	}
	return v.restore(&past)
}

// isPresentSaved reports whether a cluster that is down needs no backup. It may have served again since that of an earlier call.
func (v *View) isPresentSaved(s *source) bool {
	saved := v.CurrentRollback().Saved
	isAhead := func(h *Host) bool { return h.hasSoundData(s.state) && h.Etcd.Data.Revision > saved.Revision }
	return saved != nil && (v.hasDone(SavePresent) || !slices.ContainsFunc(s.hosts, isAhead))
}

func (v *View) savePresent(s *source) (*Step, error) {
	on := v.savers(s)
	if len(on) == 0 {
		return nil, fail.WithHint(fail.Unsafef("the current state cannot be backed up before the rollback: "+
			"no host has both a working etcd and access to the store"),
			"first run this command without --at to recover the cluster, then repeat it with --at")
	}
	return newStep(SavePresent, on[:1], func(h *Host) []remote.Command {
		return []remote.Command{etcdha("recover save", v.saveArgs(h)...)}
	}), nil
}

// PreviewStep returns the step that prints which objects a rollback changes. It changes nothing.
func (v *View) PreviewStep() *Step {
	on := slices.Concat(v.savers(new(v.source())), v.Readers())
	return newStep(Preview, on[:1], always(etcdha("recover preview", v.BackupArgs()...)))
}

// withSaved returns the roster after [SavePresent].
func (v *View) withSaved(saved *Saved) *Roster {
	roster := v.approvedRoster()
	roster.Rollback = new(*roster.Rollback)
	roster.Rollback.Saved = saved
	return roster
}

func (v *View) describeRollback(s *source) string {
	what := "The cluster will be rolled back to " + v.Stored() + "."
	if s.way == restores {
		return what + " No host has the cluster's current data, so the current state will not be backed up."
	}
	return what
}

// rollbackTasks names the control-plane nodes that have joined after the moment of a rollback.
func (v *View) rollbackTasks() (all []Task) {
	if v.RolledBack() == nil {
		return nil
	}
	for _, h := range v.where(func(h *Host) bool { return h.Etcd.Unmarked && h.Kubeadm.Kubelet && h.APIServer.File != "" }) {
		all = append(all, Task{
			Why:     h.Name + " was not a control-plane Node at the restored time. To make it one again, run on that host",
			Command: "systemctl restart kubelet && kubeadm init phase mark-control-plane && etcdha host annotate-node",
		})
	}
	return all
}
