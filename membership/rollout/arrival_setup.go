package rollout

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

// planSetup plans to copy the files of an existing member, r.model, to a new host. If the new host already has an etcd
// unit or manifest, the host keeps that file, as it does with "etcdha member join".
func (r *Rollout) planSetup(ctx context.Context, a *arrival, w *Work) error {
	h := a.host
	m := r.model
	n := provision.Newcomer{Name: a.Name, PeerURLs: a.PeerURLs, Model: m.Model, KeepsOwn: !a.IsSetUp, IsOnlyHeir: len(r.staying) == 0}
	n.IsBehindNAT = h.isBehindNAT(ctx, a.Address())
	hint := fmt.Sprintf("correct that file, or remove it from %s, so that etcdha writes one", h)
	isOwn := h.setting("name") == a.Name && slices.Equal(h.peerURLs(), a.PeerURLs)

	switch isPod := m.Image != "" && h.RunsStaticPods; {
	case n.KeepsOwn && !isOwn:
		return fail.WithHint(fail.Usagef("%s: %s does not run etcd as %s at %s", h, h.Etcd.File, a.Name, a.PeerURLs[0]), "%s", hint)
	case n.KeepsOwn:
	case !isPod && !h.HasSystemd:
		return fail.Usagef("%s does not run systemd", h)
	case m.Setup.Path == "", m.Image != "" && !isPod:
		if err := r.render(ctx, a, &n.Model, isPod); err != nil {
			return err
		}
		w.warn(fmt.Sprintf("%s cannot use the files of %s, so it gets only the settings of etcd, in a new %s",
			h, m.host, path.Base(n.Model.Setup.Path)))
	}

	plan, err := provision.PlanSetup.On(ctx, h, n)
	if err != nil {
		return err
	}
	if err := r.seen.CheckNewVersion(plan.Version); err != nil {
		return fail.ReplaceHint(fmt.Errorf("%s: %s: %w", h, plan.Path, err), "install etcd %s there", m.member.Status.Version)
	}

	a.member = r.memberWith(ctx, a, n.Model, plan.Setup)
	a.hasIdleEtcd = plan.HasIdleEtcd
	a.member.IsOwn = n.KeepsOwn
	r.describeSetup(a, plan, w)
	return nil
}

func (r *Rollout) describeSetup(a *arrival, plan provision.SetupPlan, w *Work) {
	for _, warning := range plan.Warnings {
		w.warn(warning)
	}

	var files []string
	for _, e := range plan.Files {
		if e.Path == staticpod.Aside(plan.Name) { // the manifest moves into place when etcd starts
			e.Path = staticpod.InPlace(plan.Name)
		}
		files = append(files, e.Path)
	}

	w.addPaths(a.host, "create %s", plan.Created)
	w.addPaths(a.host, "change the owner or narrow the mode of %s", plan.Changed)
	w.addPaths(a.host, setAsideLine, plan.Replaced)

	switch {
	case a.IsSetUp:
		w.add(a.host, "run etcd as on %s, from %s", r.model.host, cmp.Or(strings.Join(files, ", "), plan.Path))
	case len(files) > 0:
		w.add(a.host, "set %s in %s, as on %s, and start etcd", strings.Join(plan.Corrected, " "), strings.Join(files, ", "), r.model.host)
	default:
		w.add(a.host, "start etcd from its own %s", plan.Path)
	}
	if plan.NotAtBoot == "" {
		w.add(a.host, "start etcd at each boot")
	} else {
		w.advise(advice.Hintf("%s may not start etcd at boot: %s", a.host, plan.Advice()))
	}

	if a.IsSetUp && net.ParseIP(addressOf(r.model.PeerURLs)) == nil && net.ParseIP(a.Address()) != nil {
		w.warn(fmt.Sprintf("%s has a name in its URLs, but %s gets an IP address; --peer-urls gives it a name", r.model.host, a.host))
	}
	if a.IsSetUp && r.model.host.isStackedNode() {
		w.warn("the new hosts get only etcd; for whole control-plane nodes, add --control-plane")
	}
}

const setAsideLine = "set aside its own %s"

// describeNeeds adds to w the accounts and files that a new host receives in addition to its setup and certificates.
func (r *Rollout) describeNeeds(a *arrival, w *Work) {
	if a.needs.User != "" {
		w.add(a.host, "create the user %s", a.needs.User)
	}
	if a.needs.Group != "" {
		w.add(a.host, "create the group %s", a.needs.Group)
	}

	if a.needs.Program {
		w.addPaths(a.host, setAsideLine, a.occupied(a.member.Binary))
		w.add(a.host, "copy the etcd of %s to %s", r.model.host, a.member.Binary)
	}
	w.addPaths(a.host, "copy %s", a.needs.Shared)
	w.addPaths(a.host, "give %s to the user of etcd", a.needs.Keys)
	w.add(a.host, "keep records in /var/lib/etcdha-*")
}

// occupied returns the paths in needed at which the host already has a different file.
func (a *arrival) occupied(needed ...string) []string {
	return slices.DeleteFunc(slices.Clone(needed), func(name string) bool { return !slices.Contains(a.needs.Occupied, name) })
}

// addPaths adds a line that lists paths, sorted and without duplicates. It does nothing if paths is empty.
func (w *Work) addPaths(h *machine, format string, paths []string) {
	if len(paths) > 0 {
		w.add(h, format, strings.Join(slices.Compact(slices.Sorted(slices.Values(paths))), ", "))
	}
}

// render generates a unit or manifest from the settings of m, and uses it in place of m's files.
func (r *Rollout) render(ctx context.Context, a *arrival, m *provision.Model, isPod bool) (err error) {
	t := membership.Template{Flags: m.Flags, CommandLine: m.CommandLine, IsUnit: !isPod, Hostname: m.Hostname, NewHostname: a.host.Name}
	form := membership.RenderStaticPod
	setup := provision.Setup{Name: "etcd", Path: etcdflags.Manifest}
	if !isPod {
		form = membership.RenderSystemd
		setup.Path = host.UnitFile
		setup.Binary, err = provision.PlaceEtcd.On(ctx, a.host, m.Installed)
		if err != nil {
			return err
		}
		t.Program = setup.Binary
	}

	m.User, m.Group = m.AccountsForUnit()
	if m.User != "" {
		t.Directives = []string{"User=" + m.User}
	}

	n := t.NewMember(r.seen, r.model.member.ID, a.Name, a.PeerURLs)
	n.Image = m.Image
	text, err := n.Render(form)
	setup.Files = []provision.Entry{{Path: setup.Path, Content: []byte(text), Mode: 0o600}}
	m.Setup = setup
	return err
}

func (r *Rollout) memberWith(ctx context.Context, a *arrival, model provision.Model, setup provision.Setup) provision.Member {
	isElsewhere := func(name string) bool {
		return !slices.Contains(model.Addresses, name) || slices.Contains(model.SharedHosts, name)
	}
	modelHosts := slices.DeleteFunc(etcdclient.Hosts(r.model.member.ClientURLs...), isElsewhere)
	others := append(modelHosts, r.model.host.Name)
	for _, m := range r.seen.Listed() {
		resolved, _ := host.LookupHost(ctx, addressOf(m.PeerURLs)) // the name may resolve only on the members' hosts
		others = slices.Concat(others, []string{m.Name}, etcdclient.Hosts(m.PeerURLs...), resolved)
	}

	listenHosts := etcdclient.Hosts(etcdflags.Values(setup.Flags, "listen-client-urls")...)
	own := append([]string{a.Name, a.host.Name, a.Address()}, listenHosts...)
	if a.host.isBehindNAT(ctx, a.Address()) {
		// A peer checks the address that a connection comes from, which NAT may leave unchanged within a network.
		own = append(own, etcdclient.Hosts(a.host.PeerURLs...)...)
	}
	if r.model.host.isBehindNAT(ctx, addressOf(model.PeerURLs)) {
		others = append(others, etcdclient.Hosts(r.model.host.PeerURLs...)...)
	}
	own = slices.DeleteFunc(own, func(name string) bool { return net.ParseIP(name).IsUnspecified() })

	if slices.Contains(r.serviceArrivals(), a) {
		model.ServiceClients = r.local.ServiceClients
	}
	return model.MemberWith(setup, own, others)
}
