package rollout

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/kubeadmversion"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

// describeNode returns the control-plane settings of the model member's host. It reads them only once.
func (r *Rollout) describeNode(ctx context.Context) (*provision.Node, error) {
	if r.model == nil {
		if err := r.findModel(ctx); err != nil {
			return nil, err
		}
	}

	m := r.model
	if !m.host.IsNode || m.host.Servers == nil || m.Image == "" {
		return nil, fail.WithHint(fail.Usagef("%s is not a control-plane node of kubeadm with a stacked etcd", m.host), "omit --control-plane")
	}

	if m.node == nil {
		node, err := provision.DescribeNode.On(ctx, m.host, provision.None{})
		if err != nil {
			return nil, err
		}
		m.node = &node
	}
	return m.node, nil
}

func (r *Rollout) planNode(ctx context.Context, a *arrival, w *Work) error {
	node, err := r.describeNode(ctx)
	h := a.host
	m := r.model
	own := strings.TrimPrefix(h.Kubeadm, "v")
	wanted := strings.TrimPrefix(m.host.Kubeadm, "v")

	switch {
	case err != nil:
		return err
	case node.Endpoint == "":
		return fail.WithHint(fail.Usagef("kubeadm needs a controlPlaneEndpoint to add a node, and the cluster has none"),
			"to add one, see docs/control-plane-nodes.md")
	case node.OmitsEncryption:
		return fail.WithHint(fail.Unsafef("only the manifest on %s turns on encryption at rest, so %s could not read the Secrets", m.host, h),
			"add encryption-provider-config and its volume to apiServer in: %s", apiserver.EditKubeadmConfig)
	case r.departureFrom(h) != nil:
		return fail.WithHint(fail.Usagef("a node cannot be replaced on its own host in one step"), "remove %s first, and then add it", a.Name)
	case h.IsNode, h.Etcd.File != "":
		// The hint skips kubeadm's remove-etcd-member phase. If this host is a cloned machine, that phase would remove the
		// member of the original machine.
		return fail.WithHint(fail.Unsafef("%s is already a node, or has an etcd", h),
			"if it is no longer in use, run there: %s", advice.Command("kubeadm reset --skip-phases=remove-etcd-member"))
	case own == "", etcdversion.Older(own, wanted), etcdversion.Older(wanted, own):
		return fail.WithHint(fmt.Errorf("%s does not have kubeadm %s", h, m.host.Kubeadm),
			"install a container runtime, kubelet, kubeadm and kubectl there, in the versions of %s", m.host)
	case kubeadmversion.LearnerPatch(own) != "":
		return fail.WithHint(fail.Unsafef("kubeadm %s on %s cannot take over a member that was added for it", own, h),
			"install kubeadm %s or a later patch there, or run %s yourself",
			kubeadmversion.LearnerPatch(own), advice.Command("kubeadm join --control-plane"))
	case net.ParseIP(a.Address()) == nil, !slices.Equal(a.PeerURLs, []string{"https://" + net.JoinHostPort(a.Address(), "2380")}):
		return fail.Usagef("kubeadm gives a member the peer URL https://ADDRESS:2380, not %s", strings.Join(a.PeerURLs, ","))
	}

	template := membership.Template{Flags: m.Flags, CommandLine: m.CommandLine}
	a.member.Flags = template.NewMember(r.seen, m.member.ID, a.Name, a.PeerURLs).Settings()

	if err := r.planNodeFiles(ctx, h, w); err != nil {
		return err
	}
	r.reportOmittedPods(h, w)
	w.add(h, "run kubeadm join as a control-plane node, with a guarded etcd")
	return nil
}

// planNodeFiles adds to w the files that a new node copies from the model member's host.
func (r *Rollout) planNodeFiles(ctx context.Context, h *machine, w *Work) error {
	m := r.model
	files := slices.Clone(m.node.Files)
	for i := range files {
		files[i].Content = nil
	}
	plan, err := provision.PlanNodeFiles.On(ctx, h, files)
	if err != nil {
		return err
	}

	w.addPaths(h, setAsideLine, plan.Replaced)
	if len(plan.Written) > 0 {
		w.add(h, "copy from %s: %s", m.host, strings.Join(plan.Written, ", "))
	}
	for _, omitted := range m.node.Omitted {
		w.warn(fmt.Sprintf("not copied from %s: %s", m.host, omitted))
	}
	return nil
}

func (r *Rollout) joinOf(a *arrival) provision.Join {
	return provision.Join{
		Node: *r.model.node, Invitation: r.invitation, Name: a.Name, Address: a.Address(),
		DataDir: r.model.host.setting("data-dir"), HasSameKernel: a.host.Kernel == r.model.host.Kernel,
	}
}

func (r *Rollout) prepareNode(ctx context.Context, a *arrival) (err error) {
	if r.invitation.Token == "" {
		r.invitation, err = provision.Invite.On(ctx, r.model.host, provision.None{})
		if err != nil {
			return err
		}
	}

	_, err = provision.PrepareNode.On(ctx, a.host, r.joinOf(a))
	return err
}

func (r *Rollout) revokeInvitation(ctx context.Context) {
	if id, _, _ := strings.Cut(r.invitation.Token, "."); id != "" {
		// If the deletion fails, the token expires by itself.
		_ = r.kubectl(ctx, "delete", "--namespace=kube-system", "--ignore-not-found", "secret/bootstrap-token-"+id)
	}
}

// withJoinHint adds a hint on how to diagnose and undo a failed kubeadm join. It returns nil if err is nil.
func withJoinHint(a *arrival, err error) error {
	return fail.WithHint(err, "to see the cause, run on %s: %s\nto take the node out, so that it can be added again: %s",
		a.host, advice.Command("journalctl -u "+provision.JoinUnit), advice.Nodes.Remove(a.Address()))
}

// checkLeavingNode returns an error if the controlPlaneEndpoint depends on the leaving node.
func (r *Rollout) checkLeavingNode(ctx context.Context, d *departure) error {
	node, err := r.describeNode(ctx)
	if err != nil {
		return err
	}

	name := addressOf([]string{"https://" + node.Endpoint})
	addresses, _ := host.LookupHost(ctx, name)
	if slices.Equal(addresses, []string{d.Address()}) {
		return fail.WithHint(fail.Unsafef("the controlPlaneEndpoint %s leads only to %s", node.Endpoint, d.Name),
			"first put a load balancer in front of the nodes: docs/loadbalancer.md")
	}

	shared := slices.DeleteFunc(addresses, func(address string) bool { return address == d.Address() })
	return r.checkEndpointPods(ctx, d, append(shared, name))
}

// drainNodes drains the nodes whose members are about to be removed, and stops their apiservers.
func (r *Rollout) drainNodes(ctx context.Context) error {
	for _, d := range r.journal.Departures {
		if !r.needsDrain(d) {
			continue
		}

		r.Progress.Doing(stageDrain.of(d.Name))
		if d.host.IsNode && r.seen.Member(d.ID) != nil { // if the member is dead, the node's kubelet may never terminate its pods
			if err := r.kubectl(ctx, "drain", d.Name, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout="+r.Wait.String()); err != nil {
				return err
			}
		}

		if err := r.awaitOtherAPI(ctx, d); err != nil { // check again, because a drain can take minutes
			return err
		}
		if _, err := d.host.command(ctx, "etcdha", "host", "stop", "apiserver"); err != nil {
			return err
		}
		d.host.Servers = nil
	}
	return nil
}

// needsDrain reports whether a node is about to leave, and still has its apiserver.
func (r *Rollout) needsDrain(d *departure) bool {
	if !d.IsNode || !r.isDue(d) || d.host == nil {
		return false
	}
	return d.host.Servers != nil && !d.host.JoinFailed && r.ownsHostEtcd(d)
}

// reviveNode undoes [Rollout.drainNodes]: it starts the node's apiserver and uncordons the node.
func (r *Rollout) reviveNode(ctx context.Context, a *arrival) error {
	r.Progress.Doing(stageRevive.of(a.Name))
	if _, err := a.host.command(ctx, "etcdha", "host", "start", "apiserver"); err != nil {
		return err
	}
	return r.kubectl(ctx, "uncordon", a.Name)
}

// hasRejoined reports whether the host of a removed node has joined a cluster again.
func (r *Rollout) hasRejoined(d *departure) bool {
	isNewNode := d.host != nil && d.host.IsNode && !r.ownsHostEtcd(d)
	return r.seen.MemberAt(d.PeerURLs) != nil || isNewNode
}

// deleteNode deletes the Node object of a removed member. It also deletes the report of the node's apiserver, which
// would otherwise block every later removal.
func (r *Rollout) deleteNode(ctx context.Context, d *departure) error {
	if r.hasRejoined(d) {
		return nil
	}

	r.leaveToUser("remove %s from the load balancer", strings.Join(slices.Compact([]string{d.Name, d.Address()}), " at "))
	if d.host != nil {
		r.leaveToUser("to clear the network rules of %s, delete /etc/cni/net.d there and reboot", d.host)
	}

	if _, err := r.seen.Named(d.Name); err == nil {
		return nil // keep the Node object, because a new member now uses its name
	}

	r.Progress.Doing(stageDeleteNode.of(d.Name))
	if err := r.kubectl(ctx, "delete", "node", "--ignore-not-found", "--", d.Name); err != nil || r.Apiservers == nil {
		return err
	}

	endpoints, err := r.Apiservers.Registry.Endpoints(ctx)
	for _, e := range endpoints {
		if err == nil && e.Report != nil && e.Called(d.Address()) {
			err = r.Apiservers.Registry.Forget(ctx, *e.Report)
		}
	}
	return err
}
