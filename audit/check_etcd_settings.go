package audit

import (
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
)

// judgeEtcdSettings checks that all members have the same settings. It does not pass if the settings of a member are
// incomplete. For members on other hosts, only the command line or the Pod manifest is visible.
func judgeEtcdSettings(o *observation, r *Result) {
	judgeMembers(o, r)
	if o.etcd == nil {
		return
	}

	var unseen []string
	for _, m := range o.etcd.Listed() {
		if m.Status == nil || !etcdflags.Complete(m.Status.Flags) {
			unseen = append(unseen, m.Label())
		}
	}

	if len(unseen) > 0 {
		r.needs("the settings of %s: run etcdha on each of their hosts, as root", strings.Join(unseen, ", "))
	}
}

// judgeDiskLoss checks what each etcd would do after losing its data. It reports members that would bootstrap a new
// cluster, or vote again without their raft log.
func judgeDiskLoss(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}

	remedy := onThatHost(advice.Command("etcdha member guard"))
	var unseen []string
	for _, m := range o.etcd.Listed() {
		flags, current := o.nextFlags(m)
		bootstraps, known := etcdflags.Bootstraps(flags)
		switch host := o.hostOf(m); {
		case etcdflags.IsGuarded(flags, m.Name):
		case !known || !current:
			unseen = append(unseen, m.Label())
		case bootstraps:
			r.fail(remedy, "if %s loses its disk, etcd on that host will bootstrap a new, empty cluster", host).on(host)
		default:
			r.warn(remedy, "if %s loses its disk, etcd on that host can rejoin and vote without its raft log, so writes can be lost",
				host).on(host)
		}
	}

	if len(unseen) > 0 {
		r.needs("the settings of %s: run etcdha on each of their hosts, as root", strings.Join(unseen, ", "))
	}
}

// nextFlags returns the flags that a member will use at its next start.
//
// current is false if the flags may be outdated. This can happen under systemd, which unlike kubelet does not restart
// etcd when the flags change.
func (o *observation) nextFlags(m *membership.Member) (flags []string, current bool) {
	host := o.hostOf(m)
	if host == o.thisHost.name && len(o.etcdStartFlags) > 0 {
		return o.etcdStartFlags, true
	}

	pod := o.componentOn(host, etcdName)
	switch {
	case m.Status != nil:
		flags = m.Status.Flags
	case pod != nil:
		flags = pod.args
	}
	return flags, pod != nil
}
