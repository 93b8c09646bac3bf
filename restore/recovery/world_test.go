package recovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

var installed = time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)

func member(i int) dbfile.Member {
	url := fmt.Sprint("https://10.0.0.", i)
	return dbfile.Member{ID: uint64(i), Name: fmt.Sprint("m", i), PeerURLs: []string{url + ":2380"}, ClientURLs: []string{url + ":2379"}}
}

// world makes the hosts of one cluster, with a backup of revision 500. See newHost for the words between the commas.
func world(description string) *View {
	hosts := strings.Split(description, ", ")
	cluster := State{Cluster: 7, Revision: 500, UID: "ours", InstalledAt: installed}
	b := &Backup{
		ID:       "backup",
		Cluster:  7,
		Started:  installed.AddDate(0, 1, 0),
		Revision: 500,
		Last:     salvage.Position{Term: 2, Index: 500},
		Opens:    true,
		Log:      Log{Revision: 500},
	}
	for i := range hosts {
		cluster.Members, b.Members = append(cluster.Members, member(i+1)), append(b.Members, member(i+1).Name)
	}
	b.Content = &Content{State: cluster, HostKeys: "ca,etcd-ca,front-proxy-ca,service-accounts"}

	v := &View{Backup: b, Options: Options{LoseAfter: installed}}
	for i, words := range hosts {
		v.Hosts = append(v.Hosts, newHost(member(i+1), cluster, strings.Fields(words)))
		v.Hosts[i].Backup = b
	}

	cluster.Revision = 600
	if running := v.where(func(h *Host) bool { return h.Etcd.Runs && h.hasSoundData(&cluster) }); 2*len(running) > len(hosts) {
		for _, h := range running {
			h.Etcd.Serving, h.APIServer.Ready = new(cluster), true
		}
	}
	return v
}

// newHost returns a host whose disk is whole, behind, empty or founded, which is a cluster of its own with the old ids. That is "bare"
// without Kubernetes, and "used" with objects of people. More words are damaged, expired, and off: nothing starts its etcd.
func newHost(m dbfile.Member, s State, words []string) *Host {
	is := func(word string) bool { return slices.Contains(words, word) }
	h := &Host{
		Destination: m.Name,
		Name:        m.Name,
		Addresses:   addressesOf(m),
		Free:        1 << 40,
		EtcdCAs:     []string{"ours"},
		Hints:       s.Members,
		Links:       make(map[string]Link),
		Kubeadm:     Kubeadm{Program: true, CA: true, Authorities: true},
		Etcd: Etcd{
			Service:    "static-pod",
			Name:       m.Name,
			PeerURLs:   m.PeerURLs,
			ClientURLs: m.ClientURLs,
			DataDir:    "/var/lib/etcd",
			Enabled:    !is("off"),
			Runs:       !is("off"),
		},
		APIServer: APIServer{File: "kube-apiserver.yaml", Stacked: true, Servers: []string{"https://127.0.0.1:2379"}, Enabled: true, Runs: true},
	}
	if is("expired") {
		h.Certificates = []Certificate{{Expired: true, OfKubelet: true}}
	}

	switch {
	case is("empty"):
		return h
	case is("bare"):
		s = State{Cluster: s.Cluster, Members: []dbfile.Member{m}, Revision: 1, Empty: true}
	case is("founded"):
		s.Members, s.Revision, s.UID, s.InstalledAt, s.Empty = []dbfile.Member{m}, 900, m.Name, installed.AddDate(0, 3, 0), !is("used")
	case is("behind"):
		s.Revision = 400
	default:
		s.Revision = 600
	}

	s.Member = m.ID
	h.Etcd.Data = &Data{State: s, Last: salvage.Position{Term: 2, Index: uint64(s.Revision)}}
	if is("damaged") {
		h.Etcd.Data.Damage = "page 7"
	}
	if is("founded") && h.Etcd.Runs {
		h.Etcd.Serving = &s
	}
	return h
}

func (v *View) loseStore() {
	v.Backup = nil
	for _, h := range v.Hosts {
		h.Backup = nil
	}
}

func (v *View) loseKey() {
	v.Backup.Keys, v.Backup.Opens, v.Backup.Content = []string{"age1"}, false, nil
}

// loseLogin makes a host unreachable. The others find its peer URL in a state.
func (v *View) loseLogin(i int, state LinkState) {
	lost := v.Hosts[i]
	v.Hosts, v.Unreachable = slices.Delete(v.Hosts, i, i+1), append(v.Unreachable,
		&Unreachable{Addresses: lost.Addresses, Err: errors.New("no route")})
	v.Hosts[0].Links[lost.Etcd.PeerURLs[0]] = Link{State: state}
}

// observed completes a view as an executor does. A salvage gets as far as the newest directory.
func (v *View) observed() *View {
	v.Resolve()
	if s := v.SalvageDue(); s != nil {
		s.File, s.Verdict, s.Revision, s.Time = "salvaged.db", salvage.Prefix, s.From[0].Etcd.Data.Revision, installed
		v.Salvage = s
	}
	return v
}

func (v *View) plan() (*Plan, error) { return v.observed().Plan() }

// describe returns all that the user is told of the plan.
func (v *View) describe() string {
	p, err := v.plan()
	text := ""
	if err == nil {
		text, err = v.Diagnosis()+"\n"+strings.Join(p.Overwritten(), "\n"), errors.Join(append(p.LeftOut, p.Unanswered())...)
		for _, step := range p.Steps {
			for _, c := range step.Commands(step.On[0]) {
				text += c.String() + "\n"
			}
		}
	}
	return fmt.Sprint(text, err, ": ", fail.Hint(err))
}

func steps(p *Plan, err error) string {
	if err != nil {
		return err.Error()
	}
	var all []string
	for _, s := range p.Steps {
		all = append(all, string(s.Kind)+" "+strings.ReplaceAll(names(s.On), ",", ""))
	}
	return strings.Join(all, "; ")
}
