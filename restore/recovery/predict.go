package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A Plan lists the steps of a recovery, assuming that all succeed, and the risks that the user must accept.
type Plan struct {
	Steps []*Step

	// Loss is the moment after which acknowledged writes may be lost, or nil if no writes are lost.
	Loss *Moment

	// Abandoned lists unreachable hosts that may have newer data. They must never start with that data again.
	Abandoned []*Unreachable

	// LeftOut has an error for each host that will not be recovered.
	LeftOut []error

	view *View
}

// maxSteps limits the length of a plan. It is more than the largest cluster needs.
const maxSteps = 200

// Plan predicts all steps of the recovery. It fails if any step would be refused, so that nothing is stopped for a
// recovery that cannot finish.
func (v *View) Plan() (*Plan, error) {
	// Check now that the hosts belong to one cluster. Later, the recovery stores the same member list (the [Roster]) on
	// all hosts, and the hosts of two clusters could then no longer be told apart.
	if err := v.checkIdentity(); err != nil {
		return nil, err
	}

	var steps []*Step
	now := v.clone()
	roster := v.approvedRoster()
	for _, h := range now.Hosts {
		h.Roster = roster
	}

	for range maxSteps {
		step, err := now.Next()
		if err != nil {
			return nil, err
		}

		if step == nil {
			if err := v.checkKeepsVoters(now); err != nil {
				return nil, err
			}

			p := v.risks()
			p.Steps = steps
			p.LeftOut = now.LeftOut()
			return p, nil
		}

		if step.Commands != nil {
			steps = append(steps, step)
		}
		now = now.predict(step)
	}

	return nil, fail.WithHint(errors.New("cannot find a recovery plan for the hosts' current state"), "see docs/disasters.md#by-hand")
}

// checkKeepsVoters refuses a rollback after which a healthy voter would no longer be a voter. finalView is the predicted
// state of the hosts after the last step. The check is skipped if the rollback has already stopped etcd, so that such a
// rollback can finish.
func (v *View) checkKeepsVoters(finalView *View) error {
	before, after := v.source(), finalView.source()
	if !v.GoesBack() || before.mode != modeServing && v.isPresentSaved(&before) {
		return nil
	}

	var all error
	for i, h := range finalView.Hosts {
		was := v.Hosts[i]
		canStart := before.mode == modeStart && was.hasSoundData(before.state) && v.joinObstacle(was, &before) == nil
		isHealthy := was.votes(before.state) || canStart
		if isHealthy && finalView.shouldVote(h, &after) && !h.votes(after.state) {
			all = errors.Join(all, finalView.joinObstacle(h, &after))
		}
	}

	if all == nil {
		return nil
	}
	return fail.As(fail.ErrUnsafe, fmt.Errorf("the rollback would remove healthy voters from the cluster: %w", all))
}

func (v *View) clone() *View {
	c := *v
	c.Hosts = nil
	c.Unreachable = nil
	c.done = slices.Clone(v.done)

	for _, h := range v.Hosts {
		c.Hosts = append(c.Hosts, new(*h))
	}
	for _, u := range v.Unreachable {
		c.Unreachable = append(c.Unreachable, new(*u))
	}
	return &c
}

// predict returns the view that is expected after the step succeeds.
func (v *View) predict(step *Step) *View {
	s := v.source()
	next := v.clone()
	next.done = append(next.done, step.Kind)

	for i, h := range v.Hosts {
		if slices.Contains(step.On, h) {
			for _, k := range step.parts() {
				v.predictEtcd(k, &s, next.Hosts[i])
				v.predictNode(k, &s, next.Hosts[i])
			}
		}

		next.Hosts[i].Etcd.SeesDivergence = false // the step may have stopped the diverging etcd
		if step.Kind == Restore && v.isNewerThanBackup(h, &s) {
			next.Hosts[i].Etcd.Unmarked = true
		}
		if step.Kind == SavePresent {
			next.Hosts[i].Roster = v.withSaved(&Saved{Revision: s.state.Revision})
		}
		if step.Kind == Renew { // new certificates fix the TLS errors
			next.Hosts[i].Links = maps.Clone(h.Links)
			maps.DeleteFunc(next.Hosts[i].Links, func(_ string, l Link) bool { return l.State == Rejected })
		}
	}

	// Predict the member list.
	members := filter(s.state.Members, func(m dbfile.Member) bool { return !lists(step.removes, m) })
	if h := step.On[0]; step.Kind == Join {
		members = append(slices.DeleteFunc(members, h.runs), h.member(uint64(len(next.done))))
	}
	if step.Kind == Repoint {
		members[0].PeerURLs = step.On[0].Etcd.PeerURLs
	}
	if step.Kind == Rewire && s.state.isExternal() {
		s.state = new(*s.state)
		s.state.KubeadmServers = clientURLs(members)
	}

	if s.mode == modeServing {
		next.setMembers(s.state, members)
	}
	return next
}

// isNewerThanBackup reports whether the host joined after the backup was taken. If so, the restored data may lack its Node.
func (v *View) isNewerThanBackup(h *Host, s *source) bool {
	if s.mode != modeRestore && !v.GoesBack() {
		return false
	}
	_, isListed := h.memberIn(v.Backup.state().Members)
	return h.APIServer.Stacked && !isListed
}

// predictEtcd updates h.Etcd with the expected effect of a step.
func (v *View) predictEtcd(k Kind, s *source, h *Host) {
	switch e := &h.Etcd; k {
	case StopEtcd:
		e.Enabled = false
		e.Runs = false
		e.Aside = false
		e.Serving = nil
		e.Alarm = ""
	case SetUpEtcd, StartEtcd:
		e.Service = cmp.Or(e.Service, membership.RenderStaticPod)
		e.Enabled = true
		e.Runs = true
		e.Aside = false
	case Restore:
		d := &Data{State: *s.state}
		d.Storage = v.restoredStorage(s)
		d.Revision = v.highestRevision() + 2*RestoredRevision
		d.Empty = false
		e.Data = d

		id := math.MaxUint64 - uint64(d.Revision) // each restore gives new ids
		d.Cluster = id
		d.Member = id
		d.Members = []dbfile.Member{h.member(id)}
	case Join:
		e.Data = &Data{State: *s.state}
		fallthrough
	case Resume, Rejoin, AwaitEtcd:
		e.Enabled = true
		e.Runs = true
		if !h.isLearner(s.state) {
			e.Serving = s.state
		}
	default:
	}
}

// predictNode updates h with the expected effect of a step on kube-apiserver, the certificates and the Node.
func (v *View) predictNode(k Kind, s *source, h *Host) {
	switch a := &h.APIServer; k {
	case Renew:
		h.Kubeadm.Embedded = h.Kubeadm.Embedded || h.kubeletHasExpired()
		h.Certificates = nil
		h.Etcd.ClientErr = nil
		a.DownOverrides = nil
	case Certify:
		h.Kubeadm = Kubeadm{Program: true, CA: true, Authorities: !s.state.isExternal(), Certificates: true, Kubelet: true, Embedded: true}
		h.Etcd.Service = cmp.Or(h.Etcd.Service, membership.RenderStaticPod)
		h.Etcd.Unmarked = true
		if v.Backup.Files {
			h.MissingFiles = nil
		}
	case Readdress:
		a.Servers = v.Moves.ApplyAll(a.Servers)
		a.Stacked = a.Stacked || len(a.Servers) > 0 && slices.Equal(a.Servers, h.Etcd.ClientURLs)
	case Mark:
		h.Etcd.Unmarked = false
	case Rotate:
		h.Kubeadm.Embedded = false
	case SetUpAPIServer:
		*a = APIServer{File: "kube-apiserver", Servers: v.externalServers(s), Enabled: true, Runs: true}
		a.Stacked = h.Etcd.Name != "" && !s.state.isExternal()
		h.Etcd.Unmarked = true
	case StopAPIServer:
		a.Enabled = false
		a.Runs = false
		a.Aside = false
		a.Ready = false
		if path.Dir(a.File) == path.Dir(etcdflags.Manifest) {
			a.File = host.StoppedAPIServer
		}
	case StartAPIServer:
		a.Servers = v.serversFor(s, h)
		a.Enabled = true
		a.Runs = true
		a.Aside = false
	case Rewire:
		a.Servers = clientURLs(s.state.Members)
	case AwaitAPIServer:
		a.Ready = true
	default:
	}
}

// setMembers replaces the member list in the state of every host that serves cluster s.
func (v *View) setMembers(s *State, members []dbfile.Member) {
	changed := *s
	changed.Members = members

	for _, h := range v.where(func(h *Host) bool { return h.votes(s) }) {
		h.Etcd.Serving = &changed
	}
	for _, u := range filter(v.Unreachable, func(u *Unreachable) bool { return u.isUpIn(s) }) {
		u.serving = &changed
	}
}
