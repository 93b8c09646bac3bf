package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// Next returns the next step, or nil if no step is left. It does not ask for consent: see [Plan].
func (v *View) Next() (*Step, error) {
	if err := v.checkIdentity(); err != nil {
		return nil, err
	}
	if err := v.checkMoves(); err != nil {
		return nil, err
	}
	if err := v.checkNotForced(); err != nil {
		return nil, err
	}
	if v.Rollback != nil && v.Backup == nil {
		return nil, ErrNoData
	}

	s := v.source()
	switch s.mode {
	case modeBusy:
		return newStep(AwaitEtcd, s.hosts, nil), nil
	case modeLost:
		if err := v.checkAllSeen(); err != nil {
			return nil, err
		}
		return nil, v.lostError(&s)
	default:
	}

	if err := v.checkNoOtherCluster(&s); err != nil {
		return nil, err
	}
	if err := v.checkOneGroup(&s); err != nil {
		return nil, err
	}
	if err := v.checkTargetNamesMember(&s); err != nil {
		return nil, err
	}

	if v.Rollback.isPending(&s) {
		return v.rollBack(&s)
	}

	if err := v.checkNoRollback(&s); err != nil {
		return nil, err
	}
	if err := v.checkNotReplaced(&s); err != nil {
		return nil, err
	}
	if err := v.checkWorthRepairing(&s); err != nil {
		return nil, err
	}

	switch s.mode {
	case modeServing:
		return v.complete(&s)
	case modeStart:
		return v.start(&s)
	default:
		return v.restore(&s)
	}
}

// ErrNoData means that the hosts do not have the data, so that a plan needs a backup.
var ErrNoData = errors.New("no backup is known")

func (v *View) lostError(s *source) error {
	if len(s.hosts) > 0 {
		return fail.WithHint(fail.Verificationf("cannot recover a complete, consistent state from %s: that would need a backup, but %w",
			names(s.hosts), ErrNoData),
			"specify the backup store with --store URL, or a snapshot file: %s\nor %s", recoverFile, salvageHint(s.hosts[0]))
	}

	return fail.WithHint(fmt.Errorf("no reachable host has the cluster's data, and %w", ErrNoData),
		"specify the backup store with --store URL, and all control-plane hosts with --hosts cp1,cp2,cp3\n"+
			"if you have a snapshot file: %s", recoverFile)
}

const recoverFile advice.Command = "etcdha recover FILE"

// salvageHint returns the hint for damaged data from which no consistent state can be recovered.
func salvageHint(h *Host) advice.Hint {
	return advice.Hintf("salvage the remaining data on %s (see docs/salvage.md): %s",
		h.Name, advice.Commandf("etcdha restore salvage %s --accept-missing --out salvaged.db", text.Quote(h.Etcd.DataDir)))
}

// checkAllSeen returns an error if etcdha cannot inspect an etcd that may be serving clients or may hold the cluster's
// data. The user cannot override this check by declaring the host lost with --gone.
func (v *View) checkAllSeen() (err error) {
	for _, h := range v.where(func(h *Host) bool { return h.observeErr() != nil }) {
		err = errors.Join(err, v.obstacle(h, nil))
	}
	for _, u := range filter(v.Unreachable, (*Unreachable).runsEtcd) {
		err = errors.Join(err, u.refusal("is running"))
	}
	return err
}

// start returns the next step toward starting the members that have intact data. Every other etcd is stopped first, because such
// an etcd may have a member's ID without that member's raft log. Its vote could elect a leader that lacks acknowledged writes.
func (v *View) start(s *source) (*Step, error) {
	group, err := v.connectedGroup(s.hosts)
	if !v.canFormQuorum(s.state, group) {
		return nil, err
	}
	if err := v.checkUnreachablePeers(s.state, group); err != nil {
		return nil, err
	}

	others := v.where(func(h *Host) bool { return h.Etcd.Enabled && h.hasLostData(s.state) })
	if step := cmp.Or(stop(others), newStep(Renew, filter(group, (*Host).canRenew), renew)); step != nil {
		return step, nil
	}
	if without := filter(group, func(h *Host) bool { return h.Etcd.Service == "" }); len(without) > 0 {
		return setUpEtcd(without)
	}

	stopped := filter(group, func(h *Host) bool { return !h.Etcd.Runs || h.Etcd.Aside })
	both := newStep(StartBoth, filter(stopped, v.startsBoth), always(etcdha("host start", "etcd", "apiserver")))
	return cmp.Or(both, newStep(StartEtcd, stopped, startEtcd), newStep(AwaitEtcd, group, nil)), nil
}

// restore returns the next step toward restoring the newest data as a single-member cluster. The other members join later.
func (v *View) restore(s *source) (*Step, error) {
	if err := v.checkRestore(s); err != nil {
		return nil, err
	}
	if err := v.checkEtcdLogin(s); err != nil {
		return nil, err
	}

	on, err := v.restoreHost(s)
	if err != nil {
		return nil, err
	}
	if s.mode == modeSalvage {
		on = v.salvageHost()
		if v.Salvage.Err != nil {
			return nil, fmt.Errorf("salvage on %s: %w", on.Name, v.Salvage.Err)
		}
	}

	if step, err := v.certify(s); step != nil || err != nil {
		return step, err
	}

	restore := newStep(Restore, []*Host{on}, always(v.restoreCommand(s, on)))
	restore.From = v.sourceName(s)
	return cmp.Or(v.stopAll(), v.readdress(v.Hosts), restore), on.checkCanLoad(s.state)
}

// checkRestore returns an error if a restore from s would be unsafe or cannot succeed.
func (v *View) checkRestore(s *source) error {
	if v.hasDone(Restore) {
		return fail.WithHint(errors.New("this recovery has already restored the data, but the restored data is now missing or damaged"),
			"to see the current state of the hosts: %s", advice.Command("etcdha recover --dry-run"))
	}

	err := v.checkAllSeen()
	if err == nil {
		err = v.checkNoOriginal()
	}
	if err == nil {
		err = v.checkNotAlive(s)
	}
	if err == nil {
		err = v.checkLogins(s)
	}
	for _, h := range v.where(func(h *Host) bool { return h.prepareErr() != nil && h.observeErr() == nil }) { // checkAllSeen has the others
		err = errors.Join(err, v.obstacle(h, nil))
	}
	if err != nil || s.mode != modeRestore {
		return err
	}

	if err := v.checkBackup(); err != nil {
		return err
	}
	return v.checkRebuiltCAs()
}

// restoreHost chooses the host on which the data is restored. The host is in the largest connected group. Hosts that
// can read the store and have the newest data are preferred.
func (v *View) restoreHost(s *source) (*Host, error) {
	group, err := v.connectedGroup(v.where(func(h *Host) bool { return v.shouldVote(h, s) }))

	readers := v.Readers()
	preferred := readers
	if s.mode == modeSalvage {
		preferred = slices.Concat(filter(s.hosts, func(h *Host) bool { return slices.Contains(readers, h) }), readers, s.hosts, group)
	}
	preferred = append(withOldestEtcd(preferred, group), preferred...)

	for _, h := range filter(preferred, func(h *Host) bool { return slices.Contains(group, h) }) {
		loadErr := h.checkCanLoad(s.state)
		if loadErr == nil {
			return h, nil
		}
		err = cmp.Or(err, loadErr)
	}

	if err == nil && len(group) > 0 {
		return nil, fail.WithHint(fail.Usagef("no etcd host can read backup %s: %s", v.Backup.ID,
			cmp.Or(group[0].BackupErr, "the backups that the hosts can read are all older than this one")),
			"if the store is a directory, copy it to one of the etcd hosts")
	}
	return nil, cmp.Or(err, fail.WithHint(fail.Usagef("no host with a voting member is reachable"),
		"specify the voters' hosts with --hosts cp1,cp2,cp3\nfor new hosts, "+targetHint))
}

// stop returns the next step toward stopping the hosts. kube-apiserver stops before etcd, so that it never sees a
// different cluster.
func stop(on []*Host) *Step {
	return cmp.Or(
		newStep(StopAPIServer, filter(on, func(h *Host) bool { return h.APIServer.Enabled }), stopAPIServer),
		newStep(StopEtcd, filter(on, func(h *Host) bool { return h.Etcd.Enabled }), stopEtcd),
	)
}

// stopAll returns the step that kills etcd and kube-apiserver on all hosts before a restore. No clean shutdown is
// needed: the data will be replaced, and etcd's WAL survives a kill.
func (v *View) stopAll() *Step {
	kill := func(k Kind, programs ...string) *Step {
		runs := func(h *Host) bool { return h.APIServer.Enabled || h.Etcd.Enabled }
		return newStep(k, v.where(runs), always(etcdha("host stop --kill", programs...)))
	}

	if slices.ContainsFunc(v.Hosts, func(h *Host) bool { return h.APIServer.Enabled }) {
		return kill(StopBoth, "apiserver", "etcd")
	}
	return kill(StopEtcd, "etcd")
}

// startsBoth reports whether a restored host can start kube-apiserver together with etcd. This lets kube-apiserver
// initialize while etcd elects a leader.
func (v *View) startsBoth(h *Host) bool {
	isFirstStart := v.hasDone(Restore) && !v.hasDone(StartBoth) && !slices.Contains(v.skipped, StartBoth)
	needsOnlyThis := h.APIServer.Stacked && len(h.APIServer.DownOverrides) == 0
	loadsQuickly := h.Etcd.Data.Size < 128<<20 // with a larger db, kube-apiserver would back off or exit
	return isFirstStart && needsOnlyThis && loadsQuickly
}
