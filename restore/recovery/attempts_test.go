package recovery

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// wipe makes a host serve an etcd that began on an empty disk, into which a running kube-apiserver has written.
func wipe(h *Host, cluster uint64) {
	s := State{Cluster: cluster, Member: 9, Revision: 161, Keys: 1, LacksSystem: true}
	s.Members = []dbfile.Member{{ID: 9, Name: h.Name, PeerURLs: h.Etcd.PeerURLs, ClientURLs: h.Etcd.ClientURLs}}
	h.Etcd.Data, h.Etcd.Serving = &Data{State: s}, &s
}

// standAlone gives each host a cluster of its own with the same ids, as etcdutl does with its default flags.
func standAlone(v *View) {
	for _, h := range v.Hosts {
		s := *h.Etcd.Serving
		s.Cluster, s.Member = 8, 9
		s.Members = []dbfile.Member{{ID: 9, Name: h.Name, PeerURLs: []string{"http://localhost:2380"}, ClientURLs: h.Etcd.ClientURLs}}
		h.Etcd.Data.State, h.Etcd.Serving = s, &s
	}
}

// restoredTo gives the only host its own Kubernetes at a revision, with new ids.
func restoredTo(revision int64) func(*View) {
	return func(v *View) {
		e := &v.Hosts[0].Etcd
		e.Serving.Cluster, e.Serving.Revision = 8, revision
		e.Data.State = *e.Serving
	}
}

// forced lets the first host serve alone, as after --force-new-cluster. The others have revision 600.
func forced(revision int64, areNamed bool) func(*View) {
	return func(v *View) {
		e := &v.Hosts[0].Etcd
		e.Data.Members, e.Data.Removed, e.Data.Revision = e.Data.Members[:1], 2, revision
		e.Serving = &e.Data.State
		for _, h := range v.Hosts {
			h.Named = areNamed
		}
	}
}

func seeDivergence(v *View) { v.Hosts[1].Etcd.SeesDivergence = true }

func TestAfterFirstAttempts(t *testing.T) {
	needLogin := func(logins ...string) func(*View) {
		return func(v *View) { v.Backup.Content.Users, v.Hosts[0].Etcd.Logins = []string{"root"}, logins }
	}
	for name, c := range map[string]struct {
		hosts  string
		change func(*View)
		want   string
	}{
		"a wiped etcd with new ids": {"empty, empty, empty", func(v *View) { wipe(v.Hosts[0], 8) }, "--replace"},
		"a wiped etcd with old ids": {"empty, empty, empty", func(v *View) { wipe(v.Hosts[0], 7) }, "--replace"},
		"a wiped etcd, on request": {"empty, empty, empty", func(v *View) {
			wipe(v.Hosts[0], 8)
			v.Replace = []string{v.Hosts[0].state().Fingerprint()}
		}, "etcdha restore backup "},
		"a wiped etcd, and no key": {"empty, empty, empty", func(v *View) {
			wipe(v.Hosts[0], 8)
			v.Backup.KubeSystem = true
			v.loseKey()
		}, "--identity FILE"},
		"a wiped etcd with old ids and more revisions": {"empty", func(v *View) {
			wipe(v.Hosts[0], 7)
			v.Hosts[0].Etcd.Serving.Revision, v.Hosts[0].Etcd.Data.Revision = 900, 900
		}, "--replace"},
		"a wiped etcd without Kubernetes": {"empty, empty", func(v *View) {
			wipe(v.Hosts[0], 8)
			v.Backup.Content.UID = ""
		}, "add: --at backup"},
		"the same, with old ids and a longer log": {"empty", func(v *View) {
			wipe(v.Hosts[0], 7)
			v.Backup.Content.UID, v.Hosts[0].Etcd.Data.Pending, v.Hosts[0].Etcd.Data.Last.Term = "", 400, 3
			v.Replace = []string{v.Hosts[0].state().Fingerprint()}
		}, "etcdha restore backup "},
		"a deleted namespace": {"whole", func(v *View) {
			s := v.Hosts[0].Etcd.Serving
			s.UID, s.LacksSystem, s.DeletedSystem = "", true, true
		}, "add --at TIME"},
		"an earlier moment":            {"whole", restoredTo(400), "to keep the present data"},
		"an earlier moment, by etcdha": {"whole", restoredTo(400 + 2*RestoredRevision), "The cluster serves"},
		"an earlier moment, and a file": {"whole", func(v *View) {
			restoredTo(400)(v)
			v.Backup.IsFile = true
		}, "repeat the command without the file"},
		"a backup of a copy elsewhere": {"whole", func(v *View) {
			restoredTo(400)(v)
			v.Backup.Content.Members = []dbfile.Member{{ID: 1, Name: "m1", PeerURLs: member(7).PeerURLs}}
		}, "The cluster serves"},
		"a restore with default flags on one host": {"whole, empty, empty", func(v *View) {
			v.Hosts[0].Etcd.Serving = &v.Hosts[0].Etcd.Data.State
			standAlone(&View{Hosts: v.Hosts[:1]})
		}, "member update 9 --peer-urls=https://10.0.0.1:2380"},
		"a renamed directory": {"bare", func(v *View) {
			v.Hosts[0].Etcd.OldData = []string{"member-old"}
		}, "not use that data: member-old"},
		"a copied directory": {"whole off, empty, empty", func(v *View) {
			v.Hosts[1].Etcd.Data, v.Hosts[2].Etcd.Data = v.Hosts[0].Etcd.Data, v.Hosts[0].Etcd.Data
		}, "The remaining data is on m1."},
		"default flags beside a wiped etcd": {"whole, whole", func(v *View) {
			standAlone(v)
			wipe(v.Hosts[1], 5)
			v.Hosts[1].Etcd.Serving.Members[0].ID, v.Hosts[1].Etcd.Serving.Member = 4, 4
		}, "--replace"},
		"a flag that was left":              {"whole, whole", func(v *View) { v.Hosts[1].Etcd.ForcedIn = "etcd.yaml" }, "m2:etcd.yaml"},
		"a forced cluster":                  {"whole, whole off, whole off", forced(700, false), "no longer lists m2, m3"},
		"a forced cluster, and named hosts": {"whole, whole off, whole off", forced(700, true), "Writes that only m3 has will be lost"},
		"a forced cluster that is behind":   {"whole, whole off, whole off", forced(550, true), "to keep the data of m2"},
		"a write between two answers":       {"whole, whole", func(v *View) { v.Hosts[1].Etcd.Serving.Revision++ }, "The cluster serves"},
		"a log that was applied twice":      {"whole, whole", seeDivergence, "the members serve different data"},
		"a difference to an empty etcd":     {"founded, whole, whole", seeDivergence, "etcdha member join"},
		"closed client ports": {"whole, whole", func(v *View) {
			v.Hosts[0].Etcd.CannotCompare, v.Hosts[1].Etcd.CannotCompare = true, true
		}, "not all members were compared"},
		"a password, and one member": {"empty", needLogin(), "etcdha restore backup "},
		"a restore on each host":     {"whole, whole, whole", standAlone, "the hosts serve separate clusters"},
		"a password":                 {"empty, empty", needLogin(), "add --user NAME"},
		"the login of a stranger":    {"empty, empty", needLogin("backup"), "add --user NAME"},
		"a password, with a login":   {"empty, empty", needLogin("root"), "etcdha restore backup "},
	} {
		v := world(c.hosts)
		c.change(v)
		if got := fmt.Sprint(v.describe(), v.Tasks(), v.Faults()); !strings.Contains(got, c.want) {
			t.Errorf("%s: no %q in:\n%s", name, c.want, got)
		}
	}
}
