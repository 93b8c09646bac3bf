package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const targetHint = "list their names and peer URLs in a second file (docs/recover.md#new-hosts), and add --target cluster.yaml"

// checkIdentity returns an error if the hosts and the store do not all belong to one cluster.
func (v *View) checkIdentity() error {
	if err := v.checkHosts(); err != nil {
		return err
	}
	return v.CheckStore()
}

// checkHosts returns an error if the hosts belong to different clusters, or if an installer manages their etcd.
func (v *View) checkHosts() error {
	for i, a := range v.Hosts {
		// Refuse the whole cluster if an installer manages even one host. The other hosts may be new, and so show no sign of the
		// installer yet.
		if a.Etcd.Manager != "" {
			return fail.WithHint(fail.Unsafef("%s manages etcd on %s, so etcdha will not change this cluster", a.Etcd.Manager, a.Name),
				"see docs/hosts.md for that installer's recovery procedure")
		}

		for _, b := range v.Hosts[i+1:] {
			if why := v.difference(a, b); why != "" {
				return fail.WithHint(fail.Unsafef("the hosts belong to two clusters (they have %s):\n  %s\n  %s", why, a.identity(),
					b.identity()),
					"list the hosts of only one cluster in --hosts\nif a member's address now belongs to the other cluster, add --gone ADDRESS")
			}
		}
	}
	return nil
}

// difference returns the evidence that two hosts belong to different clusters, or "" if there is none.
func (v *View) difference(a, b *Host) string {
	s, t := a.state(), b.state()
	switch {
	case differ(a.EtcdCAs, b.EtcdCAs):
		return "different CAs"
	case s == nil || t == nil:
		return ""
	case intersect(a.Etcd.PeerURLs, b.Etcd.PeerURLs):
		return "the same peer URL"
	case s.sameInstallation(t), s.sameIDs(t), a.Roster.isOf(t), b.Roster.isOf(s):
		return ""
	case v.wereListedTogether(slices.Concat(a.members(), b.members())):
		return ""
	}
	return "different members"
}

// members returns the member list of the host's cluster. In two cases the list is useless, and the result is only the
// host's own member: the list is damaged, or its only entry is a member at localhost. A restore with default flags creates
// such an entry.
func (h *Host) members() []dbfile.Member {
	listed := h.state().Members
	isLocal := len(listed) == 1 && slices.ContainsFunc(listed[0].PeerURLs, etcdclient.OnLoopback)
	if len(listed) > 0 && !isLocal || h.Etcd.Service == "" {
		return listed
	}
	return []dbfile.Member{h.member(0)}
}

// differ reports whether two lists of CAs are both nonempty and have no CA in common.
func differ(a, b []string) bool { return len(a) > 0 && len(b) > 0 && !intersect(a, b) }

// wereListedTogether reports whether a single host or the backup lists all of the members. If so, they once formed one cluster,
// even if some of them have since bootstrapped their own clusters.
func (v *View) wereListedTogether(members []dbfile.Member) bool {
	all := func(is func(dbfile.Member) bool) bool { return len(filter(members, is)) == len(members) }
	if v.Backup != nil && all(v.Backup.lists) {
		return true
	}

	return slices.ContainsFunc(v.Hosts, func(h *Host) bool {
		return all(func(m dbfile.Member) bool { return lists(h.knownMembers(), m) })
	})
}

// lists reports whether any of the members shares an address with m.
func lists(members []dbfile.Member, m dbfile.Member) bool {
	return slices.ContainsFunc(members, func(other dbfile.Member) bool { return intersect(addressesOf(other), addressesOf(m)) })
}

// lists reports whether m is a member in the backup. Until the content has been read, it compares only names.
func (b *Backup) lists(m dbfile.Member) bool {
	if b.Content == nil {
		return m.Name != "" && slices.Contains(b.Members, m.Name)
	}
	return lists(b.Content.Members, m)
}

// CheckStore returns an error unless the backup, if there is one, belongs to the cluster of the hosts.
func (v *View) CheckStore() error {
	if v.Backup == nil {
		return nil
	}

	h, why := v.findForeignHost()
	if h == nil {
		return nil
	}

	// If the backup is unreadable, report that error instead of the mismatch. The backup's content might prove that the
	// backup does belong to these hosts.
	if v.Backup.Content == nil && v.checkBackup() != nil {
		return v.checkBackup()
	}

	if v.hasFile() {
		return fail.WithHint(fail.Unsafef("the file belongs to one cluster and the hosts to another (they have %s):\n  %s\n  %s",
			why, h.identity(), v.Backup.identity()), "name a file of this cluster\nto restore this file on new hosts, "+targetHint)
	}
	return fail.WithHint(fail.Unsafef("the store belongs to one cluster and the hosts to another (the two clusters have %s):\n  %s\n  %s",
		why, h.identity(), v.Backup.identity()),
		"pass the --store and --cluster that belong to these hosts, or use --config /dev/null without a store\n"+
			"to restore the store's backup on new hosts, "+targetHint)
}

// findForeignHost returns a host that belongs to a different cluster than the backup, and the evidence. It returns nil
// if there is no such host.
func (v *View) findForeignHost() (_ *Host, why string) {
	b := v.Backup
	stored := v.Backup.state()
	if slices.ContainsFunc(v.Hosts, func(h *Host) bool { return h.state() != nil && h.state().sameInstallation(stored) }) {
		return nil, ""
	}

	matchesHosts := len(v.Target) > 0
	rebuilt := false
	for _, h := range v.Hosts {
		s := cmp.Or(h.state(), new(State))
		if s.otherInstallation(stored) && !s.Empty {
			rebuilt = true
			// If the host's Kubernetes was installed before the backup was taken, both installations existed at the same
			// time. The host's installation then cannot be a rebuild of the backed-up one.
			if s.InstalledAt.Before(b.Started) {
				return h, "different installations of Kubernetes"
			}
		}

		hasItsID := s.Cluster == b.Cluster || h.MemberRecord != nil && h.MemberRecord.Cluster == b.Cluster
		matchesHosts = matchesHosts || hasItsID || slices.ContainsFunc(h.knownMembers(), b.lists)
	}

	for _, h := range v.Hosts {
		if h.isSetUp() && !matchesHosts {
			return h, "different members"
		}
		// Skip a cluster that was rebuilt on the same hosts. [View.checkNoOtherCluster] handles that case.
		if b.Content != nil && !rebuilt && differ(h.KubernetesCAs, b.Content.KubernetesCAs) {
			return h, "different CAs"
		}
	}
	return nil, ""
}

// checkNoOtherCluster refuses to overwrite a different cluster on the same hosts, unless that cluster is empty or is
// named in --replace.
func (v *View) checkNoOtherCluster(s *source) error {
	for _, u := range v.Unreachable {
		if u.serving != nil && !u.serving.Empty && !u.serving.sameHistory(s.state) {
			return u.refusal("is serving another " + u.serving.identity())
		}
	}

	for _, h := range v.Hosts {
		other := h.state()
		hasNoData := other == nil || other.Empty
		if hasNoData || h.isBusy() || v.replaces(other) {
			continue
		}

		isSource := s.mode != modeRestore && other.sameHistory(s.state)
		couldServe := !v.roster(s).replaces(other) && v.canFormQuorum(other, v.where(func(h *Host) bool { return h.hasSoundData(other) }))
		needsConsent := h.Etcd.Serving != nil || couldServe || other.otherInstallation(s.state)
		if !isSource && needsConsent {
			return v.otherClusterError(s, h)
		}
	}
	return nil
}

// checkTargetNamesMember refuses a --target that lists only new hosts while the cluster needs no restore. Such a file asks for
// a copy of the cluster, but the recovery would add its hosts to the original.
func (v *View) checkTargetNamesMember(s *source) error {
	if len(v.Target) == 0 || !s.canUseOwnData() {
		return nil
	}

	hasMemberAddress := slices.ContainsFunc(v.Target, func(m membership.TargetMember) bool {
		return lists(s.state.Members, dbfile.Member{PeerURLs: m.PeerURLs})
	})
	// The host of a member may have a new address, or the member's peer URL may be localhost.
	hasMemberHost := slices.ContainsFunc(v.Hosts, func(h *Host) bool {
		_, isListed := h.memberIn(s.state.Members)
		return v.targetOf(h) != nil && (isListed || slices.Contains(s.hosts, h))
	})
	if hasMemberAddress || hasMemberHost {
		return nil
	}

	state := "still serves"
	if s.mode == modeStart {
		state = "still has its data"
	}
	return fail.WithHint(fail.Unsafef(
		"--target names no member of the cluster, which %s. The recovery would add the new hosts to that cluster, and not make a copy:\n  %s",
		state, s.state.identity()),
		"to try a backup beside the cluster: %s\n"+
			"for a copy, restore on hosts that cannot reach the cluster: "+drillPage+"\n"+
			"to repair the cluster, omit --target; to move it to the new hosts afterwards: %s",
		advice.Command("etcdha restore rehearse latest"),
		advice.Hosts.Line(advice.Change{Verb: "apply --target", Names: []string{"FILE"}}))
}

// checkRebuiltCAs refuses to restore onto hosts that got new CAs in a rebuild, if the backup has the old CAs. All other
// nodes still trust only the old CAs.
func (v *View) checkRebuiltCAs() error {
	b := v.Backup
	rebuilt := v.where(func(h *Host) bool {
		hasCAs := b.Files && b.Content != nil
		isReplaced := h.state() != nil && v.replaces(h.state())
		return hasCAs && isReplaced && differ(h.KubernetesCAs, b.Content.KubernetesCAs)
	})
	if len(rebuilt) == 0 {
		return nil
	}

	return fail.WithHint(fail.Unsafef("cannot restore on %s: the CAs there differ from the CAs in the backup. "+
		"The CAs there belong to the cluster that you named with --replace, "+
		"so the nodes of the backed-up cluster would not trust them", names(rebuilt)),
		"before you retry, back up and reset those hosts: %s", advice.Command("ETCDHA_STORE= etcdha snapshot save FILE && kubeadm reset"))
}

func (v *View) otherClusterError(s *source, other *Host) error {
	source := cmp.Or(names(s.hosts), "other hosts") + ": " + s.state.identity()
	keep := "--replace " + s.state.Fingerprint() + " (the first cluster must be running)"
	what := other.Name + " has the data of a different cluster, and the recovery would overwrite that data"

	if s.mode == modeRestore {
		source = v.Backup.identity()
		keep = "repeat the command with --config /dev/null and without a store, and then take a backup"
	}
	if s.mode == modeRestore && v.hasFile() {
		keep = "repeat the command without the file"
	}
	if other.state().lacksSystemOf(s.state) {
		what = "etcd on " + other.Name + " has lost its data, and lacks the namespace kube-system. " +
			"The recovery would overwrite what clients have written there since"
	}

	return fail.WithHint(fail.Unsafef("%s:\n  %s\n  %s", what, other.identity(), source),
		"to overwrite the first cluster listed above and lose its objects: --replace %s\nto keep that cluster: %s",
		other.state().Fingerprint(), keep)
}

func (h *Host) identity() string {
	what := "no data"
	if s := h.state(); s != nil {
		what = s.identity()
	}
	if len(h.EtcdCAs) > 0 {
		what += ", CA " + h.EtcdCAs[0]
	}
	return h.Name + ": " + what
}

func (b *Backup) identity() string { return "backup " + b.ID + ": " + b.state().identity() }

func (s *State) identity() string {
	var members []string
	for _, m := range s.Members {
		members = append(members, m.Name+"="+first(addressesOf(m)))
	}
	slices.Sort(members)

	what := fmt.Sprintf("cluster %s (%s), revision %s", s.Fingerprint(), strings.Join(members, " "), humanize.Comma(s.Revision))
	if s.Keys > 0 {
		what += ", " + english.Plural(int(s.Keys), "object", "")
	}
	if s.UID != "" {
		what += ", installed " + formatTime(s.InstalledAt)
	}
	return what
}
