package recovery

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Kind is what a step does.
type Kind string

// Kinds of step.
const (
	Renew           Kind = "renew the certificates"
	Certify         Kind = "write the certificates"
	SetUpEtcd       Kind = "write the manifest of etcd"
	SetUpAPIServer  Kind = "write the manifests of kube-apiserver"
	StopAPIServers  Kind = "stop kube-apiserver"
	StopEtcd        Kind = "stop etcd"
	Restore         Kind = "restore the data"
	StartEtcd       Kind = "start etcd"
	Drop            Kind = "remove the learner of a lost host"
	Join            Kind = "join the cluster, and get its data"
	StartAPIServers Kind = "start kube-apiserver"
	Mark            Kind = "label and taint the node"
	Rotate          Kind = "let kubelet renew its certificate"
	Rewire          Kind = "let kube-apiserver use all members"
	Finish          Kind = "compare with the backup, and take a new one"
	Wait            Kind = "wait"
)

// What a step can wait for.
const (
	forQuorum    = "a quorum" // of members that have their data
	forEtcd      = "etcd"     // that works on its data, and has not answered
	forAPIServer = "kube-apiserver"
)

// Step is what is done next, on all of its hosts at the same time.
type Step struct {
	Kind
	On    []*Host
	For   string             // Wait: what for
	Lines func(*Host) string // for a shell; nil: Wait
	Store bool               // the lines need the store and its keys
}

// Next returns the next step, or nil if the control plane serves on all hosts that answer. A [*SilentError] or [*LossError] asks what only people know.
func (v *View) Next() (*Step, error) {
	s := v.source()
	switch s.way {
	case serves:
		return v.complete(&s)
	case starts:
		return v.start(&s)
	case unclear:
		return &Step{Kind: Wait, On: s.with, For: forEtcd}, nil
	case lost:
		return nil, errNoData
	}
	return v.restore(&s)
}

// start starts the members that have their data. Before that, every other etcd stops: it can have the ids of a member, and vote without its log.
func (v *View) start(s *source) (*Step, error) {
	others := v.where(func(h *Host) bool { return h.Etcd.Enabled && !slices.Contains(s.with, h) })
	if len(others) > 0 {
		return stop(others), nil
	}
	if step, err := mend(s.with); step != nil || err != nil {
		return step, err
	}
	if without := filter(s.with, func(h *Host) bool { return h.Etcd.Service == "" }); len(without) > 0 {
		return setUpEtcd(without)
	}
	if stopped := filter(s.with, func(h *Host) bool { return !h.Etcd.Enabled || h.Etcd.Aside }); len(stopped) > 0 {
		return &Step{Kind: StartEtcd, On: stopped, Lines: startEtcd}, nil
	}
	return &Step{Kind: Wait, On: s.with, For: forQuorum}, nil
}

// restore makes a cluster of one member from the newest data. The others join it, so that nobody has to copy data between hosts.
func (v *View) restore(s *source) (*Step, error) {
	if s.way == restores {
		if err := v.checkEnd(); err != nil {
			return nil, err
		}
	}
	if err := v.ask(s); err != nil {
		return nil, err
	}
	on, err := v.restoring(s)
	if err != nil {
		return nil, err
	}
	if step, err := v.certify(); step != nil || err != nil {
		return step, err
	}
	if running := v.where(func(h *Host) bool { return h.APIServer.Enabled || h.Etcd.Enabled }); len(running) > 0 {
		return stop(running), nil
	}
	return &Step{Kind: Restore, On: []*Host{on}, Store: s.way == restores, Lines: func(h *Host) string { return v.restoreLines(s, h) }}, nil
}

// restoring returns the host on which the data are restored: it has them, or can read the backup.
func (v *View) restoring(s *source) (*Host, error) {
	if s.way == salvages {
		return s.from, nil
	}
	reason := ""
	for _, h := range v.longestLogFirst() {
		switch {
		case h.Etcd.Name == "" || len(v.Target) > 0 && v.targets(h) == nil:
		case h.Backup == nil || h.Backup.ID != v.Backup.ID:
			reason = h.BackupErr
		case len(h.Backup.Keys) > 0 && !h.Backup.Opens:
			return nil, fail.WithHint(fail.Usagef("backup %s is encrypted, and no given key opens it", h.Backup.ID),
				"--identity FILE with one of these keys: %s", strings.Join(h.Backup.Keys, ", "))
		default:
			return h, nil
		}
	}
	return nil, fail.WithHint(fail.Usagef("no host of etcd can read backup %s: %s", v.Backup.ID, reason), "a directory has to be on one of the hosts: copy it there")
}

// stop stops the kube-apiservers of some hosts first, and then etcd: no apiserver sees another cluster.
func stop(on []*Host) *Step {
	if serving := filter(on, func(h *Host) bool { return h.APIServer.Enabled }); len(serving) > 0 {
		return &Step{Kind: StopAPIServers, On: serving, Lines: stopAPIServer}
	}
	return &Step{Kind: StopEtcd, On: filter(on, func(h *Host) bool { return h.Etcd.Enabled }), Lines: stopEtcd}
}

// mend renews certificates that are not valid, which hinder both etcd and kube-apiserver.
func mend(on []*Host) (*Step, error) {
	expired := filter(on, func(h *Host) bool { return len(h.Expired) > 0 })
	for _, h := range expired {
		which := strings.Join(h.Expired, ", ")
		if !h.Kubeadm.Authorities || strings.Contains(which, "not valid before") {
			return nil, fail.WithHint(fail.Unsafef("%s: certificates are not valid now: %s", h.Name, which),
				"set the clock if it is wrong, or renew them as you made them, and repeat the command")
		}
	}
	if len(expired) == 0 {
		return nil, nil
	}
	return &Step{Kind: Renew, On: expired, Lines: renew}, nil
}

// complete lets every host join the cluster that serves, and starts the kube-apiservers that can use it.
func (v *View) complete(s *source) (*Step, error) {
	if alarm := s.from.Etcd.Alarm; alarm != "" {
		return nil, fail.WithHint(fail.Unsafef("the cluster has its data and a quorum, but a %s alarm, under which nothing is written", alarm), "etcdha member status says what to do")
	}
	if step, err := mend(v.Hosts); step != nil || err != nil {
		return step, err
	}
	if busy := v.where(func(h *Host) bool { return h.isBusy() && h.Etcd.Serves == nil }); len(busy) > 0 { // it may be a sound voter that was slow
		return &Step{Kind: Wait, On: busy, For: forEtcd}, nil
	}
	if aside := v.where(func(h *Host) bool { return h.Etcd.Aside && h.Etcd.votes(s.at) }); len(aside) > 0 {
		return &Step{Kind: StartEtcd, On: aside, Lines: startEtcd}, nil
	}
	wrong := v.where(func(h *Host) bool {
		return h.APIServer.Stacked && h.APIServer.Enabled && !h.Etcd.votes(s.at) && !h.Etcd.has(s.at)
	})
	if len(wrong) > 0 { // they may serve an empty cluster
		return &Step{Kind: StopAPIServers, On: wrong, Lines: stopAPIServer}, nil
	}
	if step, err := v.certify(); step != nil || err != nil {
		return step, err
	}
	if without := v.where(func(h *Host) bool { return v.lacksAPIServer(h, s) }); len(without) > 0 {
		return keepsManifests(&Step{Kind: SetUpAPIServer, On: without, Lines: setUpAPIServer})
	}
	canServe := func(h *Host) bool { return h.APIServer.File != "" && (!h.APIServer.Stacked || h.Etcd.votes(s.at)) }
	stopped := v.where(func(h *Host) bool { return canServe(h) && (!h.APIServer.Enabled || h.APIServer.Aside) })
	if len(stopped) > 0 {
		return &Step{Kind: StartAPIServers, On: stopped, Lines: func(h *Host) string { return v.startAPIServer(s, h) }}, nil
	}
	for _, m := range s.at.Members { // etcd allows one learner
		if m.IsLearner && len(v.where(func(h *Host) bool { return slices.ContainsFunc(etcdclient.Hosts(m.PeerURLs...), h.is) })) == 0 {
			return &Step{Kind: Drop, On: []*Host{s.from}, Lines: func(*Host) string { return fmt.Sprintf("etcdha member remove %x --yes", m.ID) }}, nil
		}
	}
	for _, h := range v.Hosts {
		if v.belongs(h, s.at) && !h.Etcd.votes(s.at) {
			return &Step{Kind: Join, On: []*Host{h}, Lines: func(h *Host) string { return h.join(s.at) }}, nil
		}
	}
	if waiting := v.where(func(h *Host) bool { return canServe(h) && !h.APIServer.Ready }); len(waiting) > 0 {
		return &Step{Kind: Wait, On: waiting, For: forAPIServer}, nil
	}
	if unmarked := v.where(v.isUnmarked); len(unmarked) > 0 {
		return &Step{Kind: Mark, On: unmarked, Lines: mark}, nil
	}
	if embedded := v.where(func(h *Host) bool { return h.Kubeadm.Program && h.Kubeadm.Embedded && h.APIServer.Ready }); len(embedded) > 0 {
		return &Step{Kind: Rotate, On: embedded, Lines: rotate}, nil
	}
	if behind := v.where(func(h *Host) bool { return canServe(h) && s.at.isMoreThan(h.APIServer.Servers) }); len(behind) > 0 { // one restarts at a time
		return &Step{Kind: Rewire, On: behind[:1], Lines: func(*Host) string { return "etcdha apiserver rewire --from-members --yes" }}, nil
	}
	if b := v.Backup; b != nil && b.Cluster != s.at.Cluster {
		if with := filter(v.longestLogFirst(), func(h *Host) bool { return h.Backup != nil && h.Backup.ID == b.ID }); len(with) > 0 {
			return &Step{Kind: Finish, On: with[:1], Store: true, Lines: v.finish}, nil
		}
	}
	return nil, nil
}

// isMoreThan reports whether a list of servers names only members of the cluster, and not all. A list with other names, such as that of a load balancer, is
// not judged.
func (s *State) isMoreThan(servers []string) bool {
	named := 0
	for _, m := range s.Members {
		if !m.IsLearner && slices.ContainsFunc(servers, func(server string) bool { return slices.Contains(m.ClientURLs, server) }) {
			named++
		}
	}
	return named > 0 && named == len(servers) && named < len(s.voters())
}

// belongs reports whether a host has a member of the cluster, or had one before the disaster. One that was removed does not come back, although it can still
// have its manifest, and data that name it.
func (v *View) belongs(h *Host, s *State) bool {
	e := &h.Etcd
	switch {
	case e.Name == "":
		return false
	case len(v.Target) > 0:
		m := v.targets(h)
		return m != nil && !m.Learner
	case slices.ContainsFunc(s.Members, func(m dbfile.Member) bool { return slices.ContainsFunc(etcdclient.Hosts(m.PeerURLs...), h.is) }):
		return true
	case e.Data != nil && e.Data.Cluster == s.Cluster: // it was removed
		return false
	}
	return e.Enabled || h.Wanted || v.Backup != nil && slices.Contains(v.Backup.Members, e.Name) || slices.ContainsFunc(v.Hosts, func(other *Host) bool {
		return other != h && slices.ContainsFunc(other.Others, func(n Neighbour) bool { return n.Member != "" && !n.Setting && h.is(n.Address) })
	})
}

func (v *View) where(is func(*Host) bool) []*Host { return filter(v.Hosts, is) }

func filter(hosts []*Host, is func(*Host) bool) (some []*Host) {
	for _, h := range hosts {
		if is(h) {
			some = append(some, h)
		}
	}
	return some
}
