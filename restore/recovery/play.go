package recovery

import (
	"cmp"
	"math"
	"slices"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Planned is a step that will be taken, as far as everything goes well.
type Planned struct {
	Kind
	Hosts []string // names
	Lines []string // for each host
}

// Plan returns all steps. The error is that of [View.Next].
func (v *View) Plan() (plan []Planned, err error) {
	now := *v
	for range maxSteps {
		step, err := now.Next()
		if step == nil || err != nil {
			return plan, err
		}
		if step.Kind != Wait {
			p := Planned{Kind: step.Kind}
			for _, h := range step.On {
				p.Hosts, p.Lines = append(p.Hosts, h.Name), append(p.Lines, step.Lines(h))
			}
			plan = append(plan, p)
		}
		now = now.after(step)
		if step.Kind == Finish {
			return plan, nil
		}
	}
	panic("a recovery without end") // Next would never be content with what its own steps do
}

// maxSteps is more than the largest cluster needs.
const maxSteps = 1000

// after returns what hosts show when a step has succeeded.
func (v *View) after(step *Step) View {
	s := v.source()
	next := *v
	next.Hosts = nil
	for _, h := range v.Hosts {
		changed := *h
		next.Hosts = append(next.Hosts, &changed)
		for _, on := range step.On {
			if on == h {
				changed.take(step, &s)
			}
		}
	}
	if step.Kind == Drop {
		left := *s.at
		left.Members = slices.DeleteFunc(slices.Clone(left.Members), func(m dbfile.Member) bool { return m.IsLearner })
		for _, h := range next.Hosts {
			if h.Etcd.Serves != nil && h.Etcd.Serves.sameHistory(s.at) {
				h.Etcd.Serves = &left
			}
		}
	}
	if step.Kind == Join || step.Kind == Wait && step.For == forQuorum {
		next.agree(s.at, step.On[0].Etcd.Name)
	}
	return next
}

func (h *Host) take(step *Step, s *source) {
	switch step.Kind {
	case Renew:
		h.Kubeadm.Embedded = h.Kubeadm.Embedded || h.lacksKubelet()
		h.Expired = nil
	case Certify:
		h.Kubeadm = Kubeadm{Program: true, Authorities: true, Certificates: true, Kubelet: true, Embedded: true}
		h.Etcd.Service, h.Etcd.Unmarked = cmp.Or(h.Etcd.Service, membership.RenderStaticPod), true
	case Mark:
		h.Etcd.Unmarked = false
	case Rotate:
		h.Kubeadm.Embedded = false
	case SetUpEtcd:
		h.Etcd.Service, h.Etcd.Enabled = membership.RenderStaticPod, true
	case SetUpAPIServer:
		h.APIServer = APIServer{File: "kube-apiserver", Stacked: h.Etcd.Name != "", Enabled: true}
	case StopAPIServers:
		h.APIServer.Enabled, h.APIServer.Aside, h.APIServer.Ready = false, false, false
	case StopEtcd:
		h.Etcd.Enabled, h.Etcd.Aside, h.Etcd.Serves = false, false, nil
	case StartEtcd:
		h.Etcd.Enabled, h.Etcd.Aside = true, false
	case StartAPIServers:
		h.APIServer.Enabled, h.APIServer.Aside = true, false
	case Rewire:
		h.APIServer.Servers = clientURLs(s.at.Members)
	case Restore:
		restored := State{Cluster: math.MaxUint64, Member: 1, Revision: math.MaxInt64, Members: []dbfile.Member{{ID: 1, Name: h.Etcd.Name, PeerURLs: h.Etcd.PeerURLs, ClientURLs: h.Etcd.ClientURLs}}}
		if s.at != nil {
			restored.Born = s.at.Born
		}
		h.Etcd.Data, h.Etcd.Kept = &Data{State: restored}, nil
	case Join:
		h.Etcd.Service, h.Etcd.Enabled, h.Etcd.Serves = cmp.Or(h.Etcd.Service, membership.RenderStaticPod), true, s.at
	case Wait:
		switch {
		case s.way == unclear:
			read := *h.Etcd.Data
			read.Busy, h.Etcd.Data = false, &read
		case step.For == forQuorum, step.For == forEtcd:
			h.Etcd.Serves = s.at
		default:
			h.APIServer.Ready = true
		}
	}
}

// agree adds a host that has joined to the member list of its cluster, as every member sees it.
func (v *View) agree(at *State, joined string) {
	now := *at
	known := false
	for _, m := range at.Members {
		known = known || m.Name == joined
	}
	for _, h := range v.Hosts {
		if h.Etcd.Name == joined && !known {
			now.Members = append(now.Members[:len(now.Members):len(now.Members)], dbfile.Member{ID: uint64(len(now.Members) + 1), Name: joined, PeerURLs: h.Etcd.PeerURLs, ClientURLs: h.Etcd.ClientURLs})
		}
	}
	for _, h := range v.Hosts {
		if h.Etcd.Serves == at {
			own := now
			h.Etcd.Serves = &own
		}
	}
}
