package recovery

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// A Rollback restores a cluster to an earlier moment of its own history.
//
// Once the data is restored, a rollback continues like any other recovery, because the restored data has the highest
// revision. The Rollback is stored in the [Roster] while it is in progress, and in [RollbackFile] after the restore.
type Rollback struct {
	At       string `json:"at"`                 // a time in RFC 3339, or the id of a backup
	Relative string `json:"relative,omitempty"` // the original value of --at, if the user gave a duration

	// From is the ID of the cluster that is replaced, or 0 if the cluster's data was lost.
	From uint64 `json:"from"`

	// Above is higher than any revision that the cluster had when the rollback began. It increases with each rollback.
	Above int64 `json:"above"`

	// Saved is the final backup of the replaced cluster, taken while the kube-apiservers were stopped.
	Saved *Saved `json:"saved,omitempty"`

	Result uint64    `json:"result,omitempty"` // id of the restored cluster
	Ended  time.Time `json:"ended,omitzero"`

	// Unfinished means that steps remained when this record was written.
	Unfinished bool `json:"unfinished,omitempty"`
}

// Saved identifies the backup that the [SavePresent] step took. Its fields are a subset of the backup's manifest.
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

// RollbackFile is the path of a JSON file that records the last [Rollback] whose data was restored.
const RollbackFile = "/var/lib/etcdha-rollback.json"

// isSame reports whether two rollbacks were requested with the same --at. Durations are compared as typed, because they
// resolve to a different time in each run.
func (r *Rollback) isSame(other Rollback) bool {
	return r.At == other.At || r.Relative != "" && r.Relative == other.Relative
}

// isPending reports whether the rollback has yet to restore its data. r may be nil.
func (r *Rollback) isPending(s *source) bool {
	return r != nil && s.state.Revision-r.Above < RestoredRevision
}

// awaitsBackup reports whether the current data has yet to be backed up. A rollback does not stop etcd before that backup.
func (r *Rollback) awaitsBackup() bool { return r.Saved == nil && r.From != 0 }

// CurrentRollback returns the rollback of this run, or else an unfinished earlier rollback, or nil.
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

// hasEnded reports whether a rollback is over. A rollback is over if it has finished. It is also over if it was abandoned,
// and an ordinary recovery has restored the newest data instead.
func (v *View) hasEnded(r *Rollback) bool {
	records := filter(v.recordedRollbacks(), func(last *Rollback) bool { return last.Above == r.Above && last.From == r.From })
	if len(records) > 0 {
		return slices.ContainsFunc(records, func(last *Rollback) bool { return !last.Unfinished })
	}
	return r != v.Rollback && r.awaitsBackup() && !r.isPending(new(v.source()))
}

// rollbackRecord returns the record to write to [RollbackFile], or nil if no rollback has restored its data yet.
func (v *View) rollbackRecord(now time.Time) *Rollback {
	r := v.RolledBack()
	s := v.source()
	if r == nil || !s.canUseOwnData() {
		return nil
	}

	record := *r
	record.Result = s.state.Cluster
	record.Ended = now
	return &record
}

func (v *View) recordedRollbacks() (all []*Rollback) {
	for _, h := range v.where(func(h *Host) bool { return h.RolledBack != nil }) {
		all = append(all, h.RolledBack)
	}
	return all
}

// GoesBack reports whether the user has requested a rollback that has not restored its data yet.
func (v *View) GoesBack() bool { return v.Rollback.isPending(new(v.source())) }

// RolledBack returns the rollback whose data the hosts have now, or nil.
func (v *View) RolledBack() *Rollback {
	if r := v.CurrentRollback(); !r.isPending(new(v.source())) {
		return r
	}
	return nil
}

// BeginRollback returns the value for [Options.Rollback]. If an interrupted rollback has the same target as wanted,
// BeginRollback resumes that rollback. Otherwise it begins a new one. v.Backup must be the newest backup.
//
// If the returned step is not nil, the caller should run it at once. The step takes a backup, because so far the data for
// the requested time may exist only in the live cluster.
func (v *View) BeginRollback(wanted Rollback, now time.Time) (*Rollback, *Step, error) {
	s := v.source()
	unfinished := v.CurrentRollback()
	if err := v.checkIdentity(); err != nil {
		return nil, nil, err
	}
	if err := v.checkNoOtherCluster(&s); err != nil {
		return nil, nil, err
	}
	// Refuse a cluster that has split into separate parts. A backup of one part would become the newest backup, although it may lack
	// the writes of the other parts.
	if err := errors.Join(v.checkNotForced(), v.checkOneGroup(&s)); err != nil {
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
	if s.mode > modeRestore {
		wanted.From = s.state.Cluster
	}
	if unfinished.isPending(&s) {
		wanted.Saved = unfinished.Saved
	}

	if s.mode != modeServing {
		return &wanted, nil, nil
	}
	step, err := v.savePresent(&s)
	return &wanted, step, err
}

// checkCanSave refuses a rollback if the key to encrypt or sign backups is missing. A rollback needs to take two backups.
// The backup before the restore makes it possible to undo the rollback. The backup after the restore ensures that the
// newest backup no longer holds the discarded data.
func (v *View) checkCanSave() error {
	if !v.lacksSaveKey() {
		return nil
	}
	return fail.WithHint(fail.Usagef("cannot roll back with --at: the key to encrypt or sign backups is missing. "+
		"The key is needed because a rollback saves new backups of the cluster"),
		"pass the --encrypt-to and --sign-key that you use for backups, or run this on a host with the configuration and its keys\n"+
			"if your backups are unencrypted, you can instead add --encrypt-to none")
}

// checkNotRepeated refuses to repeat the rollback that produced the current cluster. If --at is a duration, it denotes a
// different time in every run. The same duration then counts as a repetition for one day after the rollback.
func (v *View) checkNotRepeated(s *source, wanted Rollback, now time.Time) error {
	for _, last := range filter(v.recordedRollbacks(), func(r *Rollback) bool { return r.Result == s.state.Cluster }) {
		isRepeated := last.At == wanted.At || last.isSame(wanted) && now.Sub(last.Ended) < unfinished.RosterLife
		if isRepeated && !v.replaces(s.state) {
			return fail.WithHint(fail.Unsafef("the cluster was already rolled back to %s (that rollback finished at %s)", last.At,
				formatTime(last.Ended)),
				"nothing was changed; to roll back again and lose all writes since the last rollback, add: --replace %s\n"+
					"to bring back missing members, omit --at", s.state.Fingerprint())
		}
	}
	return nil
}

// checkNoRollback refuses an ordinary recovery while a rollback is unfinished. The interrupted rollback may already have
// restored its data on a host that is now lost, or merely unreachable. The ordinary recovery would then bring back the
// data that the rollback has replaced.
func (v *View) checkNoRollback(s *source) error {
	r := v.CurrentRollback()
	if !r.isPending(s) || s.mode == modeServing {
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

// checkNotReplaced refuses to recover data that an earlier rollback discarded. A recovery can come across such data if it
// reads a backup store that has only the backups from before that rollback.
func (v *View) checkNotReplaced(s *source) error {
	// Compare times as well as IDs, because a later cluster can have the same ID.
	seen := later(s.state.InstalledAt, cmp.Or(v.Backup, new(Backup)).Started)
	for _, last := range v.recordedRollbacks() {
		isReplaced := last.From != 0 && s.state.Cluster == last.From
		if isReplaced && s.mode != modeServing && seen.Before(last.Ended) {
			return fail.WithHint(fail.Unsafef(
				"the newest data that etcdha found is from before an earlier rollback. That rollback, to %s, discarded this data", last.At),
				"specify the store that has the backups taken since %s, or roll back again with --at %s\n"+
					"to use the discarded data anyway, remove %s on each host",
				formatTime(last.Ended), last.At, RollbackFile)
		}
	}
	return nil
}

// rollBack returns the next step of a rollback, up to and including the restore. s is the current cluster, whose
// members are kept.
func (v *View) rollBack(s *source) (*Step, error) {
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

	// Back up the current data first.
	isSaved := v.isPresentSaved(s)
	stopped := newStep(StopAPIServer, v.where(func(h *Host) bool { return h.APIServer.Enabled }), stopAPIServer)
	switch {
	case s.mode == modeServing && !v.hasDone(SavePresent):
		step, err := v.savePresent(s)
		return cmp.Or(stopped, step), err
	case s.mode == modeStart && !isSaved:
		step, err := v.start(s)
		return cmp.Or(stopped, step), err
	case s.mode == modeSalvage && !isSaved:
		hint := "first run this command without --at to recover the cluster, then repeat it with --at"
		if v.checkNoRollback(s) != nil {
			hint = "remove " + RosterFile + " on each host; then run this command twice: first without --at, then with --at"
		}
		return nil, fail.WithHint(fail.Unsafef(
			"the current state cannot be backed up: too few members have intact data to form a majority"), "%s", hint)
	}

	// Restore the backup's data with the current members.
	past := source{mode: s.mode, state: new(*s.state)}
	past.state.Size = v.Backup.state().Size
	past.state.Storage = v.restoredStorage(s)
	past.state.Users = v.Backup.state().Users
	if s.mode == modeSalvage { // restore the backup, not the salvaged snapshot
		past.mode = modeStart
	}
	return v.restore(&past)
}

// isPresentSaved reports whether the rollback has an up-to-date backup of the stopped cluster. A backup from an earlier
// run is outdated if the cluster has accepted writes since.
func (v *View) isPresentSaved(s *source) bool {
	saved := v.CurrentRollback().Saved
	isAhead := func(h *Host) bool { return h.hasSoundData(s.state) && h.Etcd.Data.Revision > saved.Revision }
	return saved != nil && (v.hasDone(SavePresent) || !slices.ContainsFunc(s.hosts, isAhead))
}

func (v *View) savePresent(s *source) (*Step, error) {
	on := v.savers(s)
	if len(on) == 0 {
		return nil, fail.WithHint(fail.Unsafef(
			"the current state cannot be backed up before the rollback: no host has both a working etcd and access to the store"),
			"first run this command without --at to recover the cluster, then repeat it with --at")
	}

	return newStep(SavePresent, on[:1], func(h *Host) []remote.Command {
		return []remote.Command{etcdha("recover save", v.saveArgs(h)...)}
	}), nil
}

// PreviewStep returns a read-only step that prints which objects a rollback would change.
func (v *View) PreviewStep() *Step {
	on := slices.Concat(v.savers(new(v.source())), v.Readers())
	return newStep(Preview, on[:1], always(etcdha("recover preview", v.BackupArgs()...)))
}

// withSaved returns a roster that records the backup taken by the [SavePresent] step.
func (v *View) withSaved(saved *Saved) *Roster {
	roster := v.approvedRoster()
	roster.Rollback = new(*roster.Rollback)
	roster.Rollback.Saved = saved
	return roster
}

func (v *View) describeRollback(s *source) string {
	what := "The cluster will be rolled back to " + v.Stored() + "."
	if s.mode == modeRestore {
		return what + " No host has the cluster's current data, so the current state will not be backed up."
	}
	return what
}

// rollbackTasks returns a task for each control-plane node that joined after the moment to which the cluster was rolled back.
func (v *View) rollbackTasks() (all []Task) {
	if v.RolledBack() == nil {
		return nil
	}

	for _, h := range v.where(func(h *Host) bool { return h.Etcd.Unmarked && h.Kubeadm.Kubelet && h.APIServer.File != "" }) {
		all = append(all, Task{
			Why:     h.Name + " was not a control-plane Node at the restored time. To make it one again, run on that host",
			Command: advice.Command("systemctl restart kubelet && kubeadm init phase mark-control-plane && etcdha host annotate-node"),
		})
	}
	return all
}
