package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"
	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership"
)

const topicNodes = "control plane"

var nodeChecks = []Check{
	{ID: "nodes-count", Topic: topicNodes, judge: judgeNodeCount,
		Title: "three or more control-plane nodes",
		Why:   "A stacked etcd needs three members to survive the loss of one. With two, the loss of either one stops all writes."},
	{ID: "nodes-ready", Topic: topicNodes, judge: judgeNodesReady,
		Title: "all control-plane nodes are ready",
		Why:   "A node that is not ready provides no redundancy. If another node fails, the control plane may stop."},
	{ID: "nodes-zones", Topic: topicNodes, judge: judgeZones,
		Title: "every zone has fewer than half of the control-plane nodes",
		Why:   "Nodes in one zone share power, network or a building, and fail together."},
	{ID: "nodes-workloads", Topic: topicNodes, judge: judgeWorkloads,
		Title: "control-plane nodes run no other workloads",
		Why:   "User workloads can use up the memory, the CPU or the disk that etcd and the apiserver need."},
	{ID: "version-skew", Topic: topicNodes, judge: judgeSkew,
		Title: "the component versions are within the supported version skew",
		Why: "The apiservers may be at most one minor version apart. " +
			"A kubelet may be up to three minor versions older than the apiservers, but never newer."},
	{ID: "settings-differ", Topic: topicNodes, judge: judgeSettings,
		Title: "the components have the same settings on every node",
		Why:   "If the settings differ between nodes, the cluster behaves differently after a failover."},
}

func judgeNodeCount(o *observation, r *Result) {
	kind := "node"
	remedy := advice.Prose("join control-plane nodes until there are three: docs/control-plane-nodes.md")
	hosts := o.controlPlaneHosts()
	if len(o.controlPlane()) == 0 {
		kind = "host"
		remedy = advice.Prose("set up apiservers and etcd members on more hosts until there are three of each")
	}
	if o.etcd != nil && o.etcd.Layout() == advice.Nodes {
		remedy = advice.Lines(remedy, o.etcd.AddVoterRemedy())
	}

	switch len(hosts) {
	case 0:
		o.controlPlaneFor(r)
	case 1:
		r.fail(remedy, "%s is the only control-plane %s: if it fails, the whole control plane stops", hosts[0], kind).on(hosts...)
	case 2:
		if o.etcd != nil && !o.isStacked() {
			r.warn(remedy, "there are two control-plane %ss: the control plane stops if one fails while the other is being upgraded", kind)
			return
		}
		r.fail(remedy, "there are two control-plane %ss, %s and %s: with etcd on both, the loss of either one stops all writes",
			kind, hosts[0], hosts[1]).on(hosts...)
	}
}

// controlPlaneHosts returns the names of the control-plane nodes. If no node has the control-plane label, it returns
// the hosts of the apiservers.
//
// It returns nothing for a managed control plane, where neither etcd nor the processes are visible. There, an apiserver
// address may belong to a load balancer.
func (o *observation) controlPlaneHosts() (hosts []string) {
	for _, n := range o.controlPlane() {
		hosts = append(hosts, n.name)
	}

	seen := slices.ContainsFunc(o.servers, func(s server) bool { return o.knowsComponents(s.host()) })
	isManaged := !seen && (o.etcd == nil || len(o.servers) < 2)
	if len(hosts) > 0 || isManaged {
		return hosts
	}

	for _, s := range o.servers {
		if !slices.Contains(hosts, s.host()) {
			hosts = append(hosts, s.host())
		}
	}
	return hosts
}

func judgeNodesReady(o *observation, r *Result) {
	nodes := o.controlPlaneFor(r)
	for _, n := range nodes {
		if n.ready {
			continue
		}

		remedy := advice.Commandf("kubectl describe node %s", n.name).Hint()
		if o.hasLostItsMember(n.name) {
			remedy = advice.Hintf("%s\nits etcd member was removed; if the host is lost for good: %s",
				remedy, advice.Nodes.RemoveLost(n.name))
		}

		f := r.down(remedy, "%s is not ready: %s", n.name, cmp.Or(n.reason, "no reason is given")).on(n.name)
		// If no node is ready, a webhook may be rejecting the lease renewals of all nodes.
		if !slices.ContainsFunc(nodes, func(n node) bool { return n.ready }) {
			f.because("webhooks")
		}
	}
}

// hasLostItsMember reports whether Kubernetes still lists an etcd Pod on a node whose member was removed. In that
// state, kubeadm upgrade refuses to run.
func (o *observation) hasLostItsMember(node string) bool {
	if o.etcd == nil || o.etcd.Layout() != advice.Nodes || !o.etcd.HasStackedPod(node) {
		return false
	}

	mayBeOfNode := func(m *membership.Member) bool { return m.Name == node || !m.Started() } // a member gets its name when it starts
	return !slices.ContainsFunc(o.etcd.Listed(), mayBeOfNode)
}

func judgeZones(o *observation, r *Result) {
	nodes := o.controlPlaneFor(r)
	zones := make(map[string][]string)
	for _, n := range nodes {
		if n.zone == "" {
			r.needs("the label %s on %s", zoneLabel, n.name)
			return
		}
		zones[n.zone] = append(zones[n.zone], n.name)
	}

	for _, zone := range sortedKeys(zones) {
		if in := zones[zone]; len(in) > 1 && 2*len(in) >= len(nodes) {
			r.warn(advice.Prose("spread the control-plane nodes over three zones"),
				"zone %s has %d of %d control-plane nodes: %s", zone, len(in), len(nodes), strings.Join(in, ", "))
		}
	}
}

func judgeWorkloads(o *observation, r *Result) {
	nodes := o.controlPlaneFor(r)
	o.lacks(r, pods)

	for _, n := range nodes {
		remedy := advice.Commandf("kubectl taint nodes %s %s:NoSchedule", n.name, controlPlaneLabel).Hint()
		if n.tainted { // a taint does not remove Pods that are already running
			remedy = advice.Prose("delete these Pods, so that they start on other nodes")
		}

		switch {
		case len(n.workloads) > 0:
			r.warn(remedy, "%s is running user workloads in %s, such as %s", n.name, english.Plural(len(n.workloads), "Pod", ""),
				n.workloads[0])
		case !n.tainted && len(o.nodes) > len(o.controlPlane()):
			r.warn(remedy, "%s has no taint: any Pod may be scheduled there", n.name)
		}
	}
}

// Supported skew, in minor versions: https://kubernetes.io/releases/version-skew-policy/
const (
	apiserverSkew = 1
	kubeletSkew   = 3
)

func judgeSkew(o *observation, r *Result) {
	if o.lacks(r, kubernetes) {
		return
	}

	var oldest, newest *semver.Version
	for _, text := range o.serverVersions(r) {
		v := parseVersion(text)
		if v == nil {
			continue
		}
		if oldest == nil || v.LessThan(*oldest) {
			oldest = v
		}
		if newest == nil || newest.LessThan(*v) {
			newest = v
		}
	}
	if oldest == nil {
		r.needs("the version of an apiserver")
		return
	}

	remedy := advice.Prose("upgrade one minor version at a time: first all apiservers, then the other components, then the kubelets")
	if newest.Minor-oldest.Minor > apiserverSkew {
		r.fail(remedy, "the apiserver versions are too far apart: %s to %s", oldest, newest)
		// Skip the other components. None of their versions could be compatible with all of these apiservers.
		return
	}

	for _, n := range o.nodes {
		switch v := parseVersion(n.kubelet); {
		case v == nil:
		case v.Minor > oldest.Minor:
			r.fail(remedy, "kubelet on %s is version %s, which is not supported with apiserver version %s", n.name, v, oldest)
		case newest.Minor-v.Minor > kubeletSkew:
			r.fail(remedy, "kubelet on %s is version %s, which is not supported with apiserver version %s", n.name, v, newest)
		}
	}

	for _, name := range []string{controllerName, schedulerName} {
		for _, c := range o.components {
			v := parseVersion(c.version)
			if c.name != name || v == nil {
				continue
			}
			if v.Minor > oldest.Minor || newest.Minor-v.Minor > apiserverSkew {
				r.fail(remedy, "%s on %s is version %s, which is not supported with apiserver versions %s to %s",
					c.name, c.node, v, oldest, newest)
			}
		}
	}
}

// serverVersions returns the versions of the apiservers. If a version is unknown, it marks the check as not checked.
func (o *observation) serverVersions(r *Result) []string {
	var versions []string
	for _, c := range o.components {
		if c.name == apiserverName && parseVersion(c.version) != nil {
			versions = append(versions, c.version)
		}
	}

	for _, s := range o.servers {
		c := o.componentOn(s.host(), apiserverName)
		switch {
		case parseVersion(s.version) != nil:
			versions = append(versions, s.version)
		case c != nil && parseVersion(c.version) != nil:
		// This apiserver's version is unknown, and so may be its node. If there are already as many versions as apiservers,
		// assume that one of them came from this apiserver's Pod. Otherwise, a version is missing.
		case len(versions) < len(o.servers):
			r.needs("the version of the apiserver at %s", s.label())
		}
	}

	return versions
}

func parseVersion(text string) *semver.Version {
	v, err := semver.NewVersion(strings.TrimPrefix(text, "v"))
	if err != nil {
		return nil
	}
	return v
}

// perNodeFlags lists the flags that are expected to differ between nodes, such as addresses and files named after the host.
var perNodeFlags = []string{"advertise-address", "bind-address", "etcd-servers", "hostname-override", "node-name",
	"tls-cert-file", "tls-private-key-file", "etcd-certfile", "etcd-keyfile", "peer-advertise-ip"}

func judgeSettings(o *observation, r *Result) {
	for _, name := range []string{apiserverName, controllerName, schedulerName} {
		components := o.instancesOf(r, name)
		if len(components) == 0 {
			return
		}

		// Use the instance with the most common settings as the reference.
		usual := components[0]
		for _, c := range components {
			if countAlike(components, c) > countAlike(components, usual) {
				usual = c
			}
		}

		for _, c := range components {
			if other := differences(c, usual); len(other) > 0 {
				remedy := advice.Prose("set the same values on both nodes")
				r.warn(remedy, "%s has different settings on %s and on %s: %s", name, c.node, usual.node,
					strings.Join(other, ", ")).
					on(c.node).because("election-enabled", "election-times", "election-margins")
			}
		}
	}
}

// countAlike returns how many components have the same settings as c.
func countAlike(components []component, c component) (n int) {
	for _, other := range components {
		if len(differences(other, c)) == 0 {
			n++
		}
	}
	return n
}

// differences describes each flag whose value differs between the two components. For example, "--v=4 (2 there)" means
// that c has --v=4 and the usual component has --v=2.
func differences(c, usual component) (found []string) {
	own := settings(c)
	theirs := settings(usual)

	flags := slices.Concat(sortedKeys(own), sortedKeys(theirs))
	slices.Sort(flags)
	flags = slices.Compact(flags)

	for _, flag := range flags {
		if !sameSetting(flag, own[flag], theirs[flag]) {
			found = append(found, fmt.Sprintf("--%s=%s (%s there)", flag, cmp.Or(own[flag], "(unset)"), cmp.Or(theirs[flag], "unset")))
		}
	}
	return found
}

// settings returns the flags of a component that have to be the same on every node.
func settings(c component) map[string]string {
	all := make(map[string]string)
	for _, arg := range c.args {
		name, _, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		if strings.HasPrefix(arg, "--") && !slices.Contains(perNodeFlags, name) {
			all[name], _ = c.flag(name)
		}
	}
	return all
}
