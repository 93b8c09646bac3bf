package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// Table returns a row for each host: its name, its etcd, and its kube-apiserver.
func (v *View) Table() (rows [][3]string) {
	s := v.source()
	for _, h := range v.Hosts {
		etcd := h.describeEtcd()
		if h.state() == nil && v.hasLeft(h, &s) {
			etcd = "removed from the cluster"
		} else if v.hasLeft(h, &s) {
			etcd = "removed from the cluster; " + etcd
		}
		rows = append(rows, [3]string{h.Name, etcd, h.APIServer.describe()})
	}

	for _, u := range v.shownUnreachable() {
		etcd := "not seen"
		if u.serving != nil {
			etcd = "serves, " + u.serving.describe()
		} else if u.runsEtcd() {
			etcd = "runs"
		} else if v.isGivenUp(u) {
			etcd = "declared gone"
		}
		rows = append(rows, [3]string{u.Label(), etcd, "not seen"})
	}

	slices.SortStableFunc(rows, func(a, b [3]string) int { return strings.Compare(a[0], b[0]) })
	return rows
}

func (v *View) shownUnreachable() []*Unreachable {
	missing := v.missing(new(v.source()))
	return filter(v.Unreachable, func(u *Unreachable) bool { return u.runsEtcd() || slices.Contains(missing, u) })
}

// Faults returns the details of problems that do not fit into [View.Table].
func (v *View) Faults() (all []error) {
	for _, old := range slices.Sorted(maps.Keys(v.Moves)) {
		all = append(all, fmt.Errorf("the address %s has changed to %s", old, v.Moves[old]))
	}

	for _, h := range v.Hosts {
		if d := h.Etcd.Data; d != nil && d.Damage != "" {
			all = append(all, fmt.Errorf("%s: %s", h.Name, d.Damage))
		}
		if v.mayHaveNewestAside(h) {
			all = append(all, fail.WithHint(fmt.Errorf("%s has old etcd data that was moved aside. The recovery will not use that data: %s",
				h.Name, strings.Join(h.Etcd.OldData, ", ")),
				"if that is the newest data, stop etcd and rename the directory back to its original name"))
		}
		// Warn about the old data of a removed host only after a restore. If there was no restore, [View.Tasks] already
		// reports that host.
		if s := v.source(); h.Etcd.Data != nil && v.hasRestored(&s) && v.hasLeft(h, &s) {
			all = append(all, fail.WithHint(fmt.Errorf("%s has left the cluster, and still has its old data", h.Name), advice.CleanUp))
		}
		for _, c := range h.Certificates {
			all = append(all, fmt.Errorf("%s: %s %s", h.Name, c.File, c.Fault))
		}
	}

	if s := v.source(); s.mode == modeRestore && len(s.hosts) > 0 && v.Salvage.Err != nil {
		all = append(all, fail.WithHint(fmt.Errorf("the data on %s may contain writes that are missing from the backups",
			names(s.hosts)),
			"instead of this recovery, you can %s", salvageHint(s.hosts[0])))
	}
	if s := v.source(); len(s.hosts) > 1 && !slices.ContainsFunc(s.hosts, func(h *Host) bool { return !h.Etcd.CannotCompare }) {
		all = append(all, errors.New("not all members were compared with each other: no host gets an answer at all their client URLs"))
	}

	return append(all, v.loginFaults()...)
}

// loginFaults returns an error for each host without a login. If several hosts need the same advice, only the last of them has it.
func (v *View) loginFaults() (all []error) {
	hosts := filter(v.shownUnreachable(), func(u *Unreachable) bool { return !v.isGivenUp(u) })
	for i, u := range hosts {
		err := fmt.Errorf("%s: no login: %s", u.Label(), u.Err.Error()) // without the hint of u.Err
		if hint := u.loginHint(); !hint.IsZero() && !slices.ContainsFunc(hosts[i+1:], u.needsSameAdvice) {
			err = fail.WithHint(err, "%s", hint)
		}
		all = append(all, err)
	}
	return all
}

// mayHaveNewestAside reports whether a directory that was set aside on h may hold the cluster's newest data. The data of a removed
// member does not: the cluster went on without it. Only a recorded removal counts, because [View.seemsRemoved] takes the directory
// itself as its evidence.
func (v *View) mayHaveNewestAside(h *Host) bool {
	s := v.source()
	isRemoved := v.hasLeft(h, &s) && slices.ContainsFunc(v.removedMembers(&s), h.runs)
	return len(h.Etcd.OldData) > 0 && len(s.hosts) == 0 && !isRemoved
}

func (h *Host) describeEtcd() string {
	switch e := h.Etcd; {
	case e.Serving != nil:
		return "serves, " + e.Serving.describe()
	case e.ClientErr != nil && e.Runs:
		return "running, but etcdha cannot connect"
	case e.PathErr != nil:
		return "directory not found"
	case h.hasCopy:
		return "a copy of another member's data"
	case e.Data == nil && e.Name == "":
		return "-"
	case e.Data == nil:
		return "no data"
	case e.Data.Damage != "":
		return "data damaged"
	case !e.Enabled:
		return "stopped, " + e.Data.describe()
	case !e.Runs:
		return "not running, " + e.Data.describe()
	case h.isLearner(&e.Data.State):
		return "learner, " + e.Data.describe()
	default:
		return "no quorum, " + e.Data.describe()
	}
}

func (a *APIServer) describe() string {
	switch {
	case a.File == "":
		return "-"
	case a.Ready:
		return "ready"
	case a.Enabled:
		return "not ready"
	}
	return "stopped"
}

func (s *State) describe() string {
	if s.Empty {
		return "an empty cluster"
	}
	return "revision " + humanize.Comma(s.Revision)
}

// Diagnosis describes where the cluster's data is. The text is valid only if [View.Plan] succeeds.
func (v *View) Diagnosis() string {
	s := v.source()
	store := ""
	switch {
	case s.mode == modeSalvage && v.Backup != nil && v.Backup.Log.Unread != "":
		store = " The changes in the store may be newer, but could not be read: " + v.Backup.Log.Unread + "."
	case v.Revision != 0:
		store = " The store is not needed, so --rev has no effect."
	}
	if s.mode == modeSalvage && v.Salvage.Unverified > 0 {
		store = " " + english.Plural(v.Salvage.Unverified, "value", "") + " could not be compared with a second copy." + store
	}

	switch {
	case v.Rollback.isPending(&s):
		return v.describeRollback(&s)
	case s.mode == modeServing:
		return v.describeServing(&s)
	case s.mode == modeRestore && v.hasFile():
		return "The cluster will be restored from " + v.Stored() + "."
	case s.mode == modeStart:
		voters := filter(s.hosts, func(h *Host) bool { return !h.isLearner(s.state) })
		return fmt.Sprintf("No quorum: the data is intact on %d of %s. Restarting etcd on those hosts will not lose any data.",
			len(voters), english.Plural(len(s.state.voters()), "member", "")) + store
	case s.mode == modeSalvage && v.Salvage.isComplete() && len(v.Moves) > 0:
		return fmt.Sprintf("The members have new addresses. A salvage recovers every acknowledged write from %s.", names(s.hosts)) + store
	case s.mode == modeSalvage && v.Salvage.isComplete():
		return fmt.Sprintf("The data is damaged, but a salvage recovers every acknowledged write from %s.", names(s.hosts)) + store
	case s.mode == modeSalvage:
		return fmt.Sprintf("Too few members have intact data for a majority. The remaining data is on %s.", names(s.hosts)) + store
	case len(s.hosts) > 0 && v.Salvage.Err != nil:
		return fmt.Sprintf("Cannot recover a complete, consistent state from %s. The store has %s.", names(s.hosts), v.Stored())
	case len(s.hosts) > 0:
		return fmt.Sprintf("The store has newer data than %s: %s.", names(s.hosts), v.Stored())
	case len(v.missing(&s)) > 0:
		return "No reachable host has the cluster's data. The store has " + v.Stored() + "."
	}
	return "No host has the cluster's data. The store has " + v.Stored() + "."
}

func (v *View) describeServing(s *source) string {
	if unknown := v.where(func(h *Host) bool { return h.Etcd.ClientErr != nil }); len(unknown) > 0 {
		return "The cluster serves requests. The state of " + names(unknown) + " is not known."
	}

	var without []string
	for _, m := range v.approvedRoster().Members {
		// Skip a member whose peer URL is on localhost, and which therefore cannot be matched to any host. A restore with
		// default flags creates such a member.
		hasNoHost := v.hostOf(m) == nil && slices.ContainsFunc(m.PeerURLs, etcdclient.OnLoopback)
		if !m.IsLearner && !hasNoHost && !v.isUp(m, s) {
			without = append(without, cmp.Or(m.Name, first(addressesOf(m))))
		}
	}

	slices.Sort(without)
	if len(without) > 0 {
		return "The cluster serves requests without " + strings.Join(without, ", ") + "."
	}
	return "The cluster serves, with " + english.Plural(len(s.state.voters()), "voter", "") + "."
}

func formatTime(at time.Time) string { return at.UTC().Format("2006-01-02 15:04:05 MST") }

// EarlierWork returns the operations that earlier commands left unfinished. It omits rollbacks, which [View.Unfinished]
// describes.
func (v *View) EarlierWork() []membership.Finding {
	var all []unfinished.Work
	for _, h := range v.Hosts {
		all = slices.Concat(all, h.Unfinished, h.Etcd.Unfinished)
	}

	isRollback := func(w unfinished.Work) bool {
		return w.Code == finding.RecoveryUnfinished && v.CurrentRollback() != nil
	}
	return unfinished.Findings(slices.DeleteFunc(all, isRollback)...)
}

// Unfinished returns a message about an interrupted rollback that the plan completes or abandons, or "".
func (v *View) Unfinished() string {
	switch r := v.CurrentRollback(); {
	case v.GoesBack():
	case r.isPending(new(v.source())):
		return fmt.Sprintf("The rollback to %[1]s has not finished, and this plan abandons it. To continue it, add: --at %[1]s", r.At)
	case r != nil:
		return "The rollback to " + r.At + " has not finished, and this plan completes it."
	}
	return ""
}
