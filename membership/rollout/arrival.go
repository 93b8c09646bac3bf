package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

// maxSkew is the largest allowed clock difference between two hosts. etcd warns above this value (rafthttp/probing_status.go).
const maxSkew = time.Second

// A model is the running member whose setup is copied to new members.
type model struct {
	provision.Model
	host   *machine
	member *membership.Member
	node   *provision.Node // nil until [Rollout.describeNode] loads it
}

func (m *model) hasAutoTLS() bool {
	return etcdflags.IsOn(m.Flags, "auto-tls") && etcdflags.Setting(m.Flags, "cert-file", "") == "" &&
		slices.ContainsFunc(m.member.ClientURLs, func(url string) bool { return strings.HasPrefix(url, "https:") })
}

// findModel chooses the voter whose setup is copied to new members. It prefers the voter with the highest db size quota.
// Among equals, it prefers a voter that stays in the cluster, and after that the leader.
func (r *Rollout) findModel(ctx context.Context) (err error) {
	var candidates []*model
	for _, m := range r.seen.Listed() {
		isVoter := !m.Learner && m.Status != nil
		if i := slices.IndexFunc(r.hosts, func(h *machine) bool { return h.has(ctx, addressOf(m.PeerURLs)) }); isVoter && i >= 0 {
			candidates = append(candidates, &model{host: r.hosts[i], member: m})
		}
	}
	if len(candidates) == 0 {
		return fail.WithHint(errors.New("cannot log in to the host of any member, whose settings a new one needs"),
			"check that ssh reaches the members without a prompt")
	}

	rank := func(m *model) (n int) {
		if !r.leaves(m.member.ID) {
			n += 2
		}
		if m.member.ID == r.seen.Leader {
			n++
		}
		return n
	}
	r.model = slices.MaxFunc(candidates, func(a, b *model) int {
		return cmp.Or(cmp.Compare(a.member.Status.DBSizeQuota, b.member.Status.DBSizeQuota), rank(a)-rank(b))
	})

	m := r.model
	m.Model, err = provision.Describe.On(ctx, m.host, r.owner(m.member.ID))
	m.PeerURLs = m.member.PeerURLs
	m.SharedHosts = r.sharedHosts()
	if quota := m.member.Status.DBSizeQuota; quota > 0 { // the configuration file may have changed since etcd started
		m.Running = append(m.Running, fmt.Sprintf("--%s=%d", etcdflags.Quota, quota))
	}
	return err
}

func (r *Rollout) owner(id quorum.ID) datadir.Owner {
	return datadir.Owner{Cluster: r.seen.ClusterID, Member: uint64(id)}
}

// checkArrivals checks the hosts of all new members, and returns their errors together.
func (r *Rollout) checkArrivals(ctx context.Context, w *Work) (failed error) {
	for _, a := range r.journal.Arrivals {
		if a.host.JoinFailed {
			return withJoinHint(a, fmt.Errorf("kubeadm join has failed on %s", a.host))
		}
		if a.IsKept {
			w.add(a.host, "keep %s, and take back what was done for its removal", a.Name)
		}
		if !a.isPending {
			continue
		}

		if r.model == nil {
			if err := r.findModel(ctx); err != nil {
				return err
			}
		}
		failed = errors.Join(failed, r.checkArrival(ctx, a, w))
	}
	return failed
}

func (r *Rollout) checkArrival(ctx context.Context, a *arrival, w *Work) (err error) {
	h := a.host
	a.IsSetUp = a.IsSetUp || !h.hasOwnSetup(ctx)
	if err := r.checkNotLocal(h); err != nil {
		return err
	}

	switch {
	case slices.Contains(r.staying, h), r.arrivalAt(h) != a:
		return fail.Usagef("%s would have two members: --ssh supports one on each host", h)
	case (h.clockOffset - r.model.host.clockOffset).Abs() > maxSkew:
		return fail.WithHint(fmt.Errorf("the clocks of %s and %s differ by %s", h, r.model.host,
			(h.clockOffset-r.model.host.clockOffset).Abs().Round(time.Second)),
			"synchronize them, for example with: %s", advice.Command("timedatectl set-ntp true"))
	case r.model.hasAutoTLS() && !r.Etcd.InsecureSkipVerify:
		return fail.WithHint(fail.Usagef("with --auto-tls, %s would sign its own certificate, which nothing can verify", h),
			"repeat the command with --insecure-skip-tls-verify")
	case a.IsNode:
		err = r.planNode(ctx, a, w)
	default:
		err = r.planSetup(ctx, a, w)
	}
	if err != nil {
		return err
	}

	a.member.DBSize = r.model.member.Status.DBSize
	if m := r.seen.MemberAt(a.PeerURLs); m != nil {
		a.member.Replaces = append(a.member.Replaces, r.owner(m.ID))
	}
	if d := r.departureFrom(h); d != nil {
		a.member.Replaces = append(a.member.Replaces, r.owner(d.ID))
		w.add(h, "stop the old etcd, and set its data aside")
	}
	if a.hasIdleEtcd {
		a.member.Replaces = append(a.member.Replaces, h.Etcd.Owner)
		w.add(h, "stop its etcd at localhost, which has no keys, and set the data aside")
	}
	if err := a.planClone(ctx, w); err != nil {
		return err
	}

	a.needs, err = provision.Check.On(ctx, h, a.member)
	if err != nil {
		return err
	}
	for _, warning := range a.needs.Warnings {
		w.warn(h.String() + ": " + warning)
	}
	if a.needs.Program && h.Arch != r.model.host.Arch {
		return fail.WithHint(fail.Usagef("%s is an %s host, so it cannot run the %s etcd of %s", h, h.Arch, r.model.host.Arch, r.model.host),
			"install etcd %s and a unit for it on %s, and repeat the command", r.model.member.Status.Version, h)
	}

	r.describeNeeds(a, w)
	return nil
}

// planClone handles a new host whose etcd is configured for another host's address, as happens on a cloned machine. It
// plans to stop that etcd. If that etcd has unrelated data, planClone returns an error instead. The host may then not be a
// clone at all: its etcd may be in use, behind a NAT that maps the configured address to the host.
func (a *arrival) planClone(ctx context.Context, w *Work) error {
	h := a.host
	a.isClone = h.Etcd.IsForCluster() && !h.hasOwnSetup(ctx)
	if !a.isClone {
		return nil
	}

	other := addressOf(h.peerURLs())
	if h.Etcd.Owner.Member != 0 && !slices.Contains(a.member.Replaces, h.Etcd.Owner) {
		return fail.WithHint(fail.Unsafef("%s has the data of another etcd, which is set up for %s", h, other),
			"if that host is a clone, or you no longer need its etcd, run there: %s", setAside)
	}
	// Refuse a static pod. As soon as etcdha corrected its manifest, kubelet would start etcd, before the member is added.
	if h.Etcd.File == etcdflags.Manifest {
		return fail.WithHint(fail.Unsafef("the kubelet of %s runs an etcd that is set up for %s", h, other),
			"move %s out of its directory on that host", h.Etcd.File)
	}

	w.add(h, "stop its etcd, which is set up for another host (%s)", other)
	return nil
}

// checkCertificates finds a host with the CA's key for each certificate that a new host lacks.
func (r *Rollout) checkCertificates(ctx context.Context, w *Work) error {
	var missing []string
	var noKey error
	for _, a := range r.journal.Arrivals {
		a.signers = make(map[string]*machine)
		for i := range a.member.Certificates {
			c := &a.member.Certificates[i]
			why, isNeeded := a.needs.Certificates[c.CertFile]
			if !isNeeded {
				continue
			}

			signer, err := r.findSigner(ctx, c)
			switch {
			case err == nil:
				a.signers[c.CertFile] = signer
				w.addPaths(a.host, setAsideLine, a.occupied(c.CertFile, c.KeyFile))
				w.add(a.host, "make %s and %s, signed on %s", c.KeyFile, c.CertFile, signer)
			case !errors.Is(err, provision.ErrNoKeyOfCA):
				return err
			case !c.IsOptional:
				noKey = err
				missing = append(missing, fmt.Sprintf("%s needs %s and %s for %s (%s)", a.host, c.CertFile, c.KeyFile, a.Address(), why))
			}
		}
	}

	if noKey == nil {
		return nil
	}
	return fail.ReplaceHint(fmt.Errorf("%w:\n  %s", noKey, strings.Join(missing, "\n  ")),
		"%s\nor install these certificates with the same CA and usages as on %s", fail.Hint(noKey), r.model.host)
}

// findSigner returns a host that has the key of the certificate's CA. It sets c.OperatorCAFile, so that the hosts also search next
// to the user's CA file.
func (r *Rollout) findSigner(ctx context.Context, c *provision.Certificate) (*machine, error) {
	c.OperatorCAFile = absolute(r.Etcd.CACert)
	signer, err := provision.FindSigner(ctx, r.hosts, *c)
	if !errors.Is(err, provision.ErrNoKeyOfCA) {
		return signer, err
	}

	// With --cacert, a command no longer takes the rest of the connection from the host.
	flags := "--cacert DIR/ca.crt"
	if r.Etcd.Cert != "" {
		flags += " --cert " + text.Quote(r.Etcd.Cert) + " --key " + text.Quote(r.Etcd.Key)
	}
	flags += " --endpoints " + text.Quote(strings.Join(r.Etcd.Endpoints, ","))
	return nil, fail.ReplaceHint(err, "%s\nor name the CA certificate beside the key, as root on the host that has both: %s",
		fail.Hint(err), flags)
}
