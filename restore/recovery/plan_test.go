package recovery

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

var installed = time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)

// world makes hosts of one cluster of three. A word for each says what is on its disk: whole, behind, empty, or founded, which is a cluster of its own
// with the old ids. With "off", nothing starts its etcd.
func world(hosts ...string) *View {
	v := &View{Backup: &Backup{ID: "backup", Cluster: 7, Started: installed.AddDate(0, 1, 0), Revision: 500, Last: salvage.Position{Term: 2, Index: 500}, Opens: true}, LoseAfter: installed}
	var members []dbfile.Member
	for i := range hosts {
		members = append(members, dbfile.Member{ID: uint64(i + 1), Name: fmt.Sprint("m", i+1), PeerURLs: []string{fmt.Sprintf("https://10.0.0.%d:2380", i+1)}, ClientURLs: []string{fmt.Sprintf("https://10.0.0.%d:2379", i+1)}})
	}
	for _, m := range members {
		v.Backup.Members = append(v.Backup.Members, m.Name)
	}
	running := 0
	for i, words := range hosts {
		m := members[i]
		h := &Host{At: m.Name, Name: m.Name, Addresses: []string{fmt.Sprint("10.0.0.", i+1)}, Backup: v.Backup, Kubeadm: Kubeadm{Program: true, Authorities: true}}
		h.Etcd = Etcd{Service: "static-pod", Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, DataDir: "/var/lib/etcd", Enabled: !strings.Contains(words, "off")}
		h.APIServer = APIServer{File: "kube-apiserver.yaml", Stacked: true, Servers: []string{"https://127.0.0.1:2379"}, Enabled: true}
		if strings.Contains(words, "expired") {
			h.Expired = []string{"/etc/kubernetes/kubelet.conf"}
		}
		state := State{Cluster: 7, Member: m.ID, Members: members, Revision: 600, Born: installed}
		switch strings.Fields(words)[0] {
		case "whole":
			h.Etcd.Data = &Data{State: state, Last: salvage.Position{Term: 3, Index: 600}, Written: installed.AddDate(0, 2, 0)}
		case "behind":
			state.Revision = 400
			h.Etcd.Data = &Data{State: state, Last: salvage.Position{Term: 2, Index: 400}, Written: installed.AddDate(0, 0, 9)}
		case "founded":
			state.Members, state.Revision, state.Born = members[i:i+1], 900, installed.AddDate(0, 3, 0)
			if strings.Contains(words, "bare") { // no kube-apiserver has used it yet
				state.Revision, state.Born = 3, time.Time{}
			}
			h.Etcd.Data = &Data{State: state, Last: salvage.Position{Term: 2, Index: uint64(state.Revision)}}
			if h.Etcd.Enabled {
				h.Etcd.Serves = &state
			}
		}
		if h.Etcd.Enabled && h.Etcd.Data != nil && h.Etcd.Data.Born.Equal(installed) {
			running++
		}
		for _, other := range members {
			h.Others = append(h.Others, Neighbour{Address: strings.Split(other.PeerURLs[0], ":")[1][2:], Member: other.Name})
		}
		v.Hosts = append(v.Hosts, h)
	}
	for _, h := range v.Hosts {
		if d := h.Etcd.Data; 2*running > len(hosts) && h.Etcd.Enabled && d != nil && d.Born.Equal(installed) {
			state := d.State
			state.Revision = 600
			h.Etcd.Serves, h.APIServer.Ready = &state, true
		}
	}
	return v
}

func TestPlans(t *testing.T) {
	for hosts, want := range map[string]string{
		"whole, whole, whole":             "",
		"whole, whole, whole off":         "join the cluster, and get its data m3",
		"whole off, whole off, whole off": "start etcd m1 m2 m3",
		"whole, whole, empty":             "stop kube-apiserver m3; join the cluster, and get its data m3; start kube-apiserver m3",
		"whole, whole, founded":           "stop kube-apiserver m3; join the cluster, and get its data m3; start kube-apiserver m3",
		"whole off, founded, founded":     "stop kube-apiserver m1 m2 m3; stop etcd m2 m3; restore the data m1; start etcd m1; start kube-apiserver m1; join the cluster, and get its data m2; start kube-apiserver m2; join the cluster, and get its data m3; start kube-apiserver m3; compare with the backup, and take a new one m1",
		"empty, whole off, behind off":    "stop kube-apiserver m1; stop etcd m1; start etcd m2 m3; join the cluster, and get its data m1; start kube-apiserver m1",
		"empty off, empty off, behind":    "stop kube-apiserver m1 m2 m3; stop etcd m3; restore the data m1; start etcd m1; start kube-apiserver m1; join the cluster, and get its data m2; start kube-apiserver m2; join the cluster, and get its data m3; start kube-apiserver m3; compare with the backup, and take a new one m1",
		"empty expired":                   "stop kube-apiserver m1; stop etcd m1; restore the data m1; renew the certificates m1; start etcd m1; start kube-apiserver m1; let kubelet renew its certificate m1; compare with the backup, and take a new one m1",
		"founded":                         "stop kube-apiserver m1; stop etcd m1; restore the data m1; start etcd m1; start kube-apiserver m1; compare with the backup, and take a new one m1",
	} {
		plan, err := world(strings.Split(hosts, ", ")...).Plan()
		if err != nil {
			t.Errorf("%s: %v", hosts, err)
		}
		var got []string
		for _, p := range plan {
			got = append(got, string(p.Kind)+" "+strings.Join(p.Hosts, " "))
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s:\n got %s\nwant %s", hosts, strings.Join(got, "; "), want)
		}
	}
}

// Whatever the hosts have, no step can found a cluster or mix two, the newest data come back, and in the end everything serves.
func TestEveryPlanIsSafe(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	disks := []string{"whole", "whole off", "behind", "behind off", "empty", "empty off", "founded", "founded off", "founded bare", "empty expired", "behind expired"}
	for range rounds.Of(20_000, 500) {
		var hosts []string
		for range 1 + random.IntN(5) {
			hosts = append(hosts, disks[random.IntN(len(disks))])
		}
		v := world(hosts...)
		if random.IntN(3) == 0 {
			v.Backup = nil
			for _, h := range v.Hosts {
				h.Backup = nil
			}
		}
		plain := random.IntN(3) == 0
		if plain {
			v.withoutKubernetes()
		}
		if err := play(v); err != nil {
			t.Fatalf("%q, backup %v, plain %v: %v", hosts, v.Backup != nil, plain, err)
		}
	}
}

// withoutKubernetes removes what only Kubernetes shows. A cluster that was founded has few revisions then.
func (v *View) withoutKubernetes() {
	for _, h := range v.Hosts {
		if d := h.Etcd.Data; d != nil {
			if isFounded(d) {
				d.Revision, d.Last.Index = 3, 3
			}
			d.Born = time.Time{}
		}
		if s := h.Etcd.Serves; s != nil {
			s.Born = time.Time{}
			if h.Etcd.Data.Revision == 3 {
				s.Revision = 3
			}
		}
	}
}

func isFounded(d *Data) bool { return d.Last.Index == 900 || d.Last.Index == 3 }

func play(v *View) error {
	best := salvage.Position{}
	for _, h := range v.Hosts {
		if d := h.Etcd.Data; d != nil && !isFounded(d) && d.Last.Compare(best) > 0 {
			best = d.Last
		}
	}
	if v.Backup != nil && v.Backup.Last.Compare(best) > 0 {
		best = v.Backup.Last
	}
	if best == (salvage.Position{}) {
		return nil // nothing can come back, and nothing shows that a cluster which was founded lacks anything
	}
	for range 100 {
		step, err := v.Next()
		if err != nil || step == nil {
			return errors.Join(err, v.ended())
		}
		if err := v.allows(step, best); err != nil {
			return err
		}
		next := v.after(step)
		v = &next
		if step.Kind == Finish {
			return v.ended()
		}
	}
	return errors.New("no end")
}

// allows returns an error if a step is wrong.
func (v *View) allows(step *Step, best salvage.Position) error {
	s := v.source()
	for _, h := range step.On {
		switch step.Kind {
		case StartEtcd:
			if h.Etcd.Data == nil || isFounded(h.Etcd.Data) {
				return fmt.Errorf("%s starts without the data of the cluster", h.Name)
			}
		case Restore:
			if slices.ContainsFunc(v.Hosts, func(h *Host) bool { return h.Etcd.Enabled || h.APIServer.Enabled }) {
				return errors.New("something runs during the restore")
			}
			if s.way == restores && v.Backup.Last != best || s.way == salvages && s.last.Last != best {
				return fmt.Errorf("not the newest data are restored: %+v", s.last)
			}
		case StartAPIServers:
			if slices.ContainsFunc(v.Hosts, func(h *Host) bool {
				return h.APIServer.Enabled && h.Etcd.Serves != nil && !h.Etcd.Serves.sameHistory(s.at)
			}) {
				return errors.New("kube-apiservers use two clusters")
			}
		}
	}
	return nil
}

func (v *View) ended() error {
	s := v.source()
	for _, h := range v.Hosts {
		if s.way != serves || !h.Etcd.votes(s.at) || !h.APIServer.Ready {
			return fmt.Errorf("in the end, %s shows %+v", h.Name, h)
		}
	}
	return nil
}

// The backup has revision 500, and a whole member 600.
func TestCapturedChangesComeBack(t *testing.T) {
	until := installed.AddDate(0, 2, 1)
	whole, damaged := Log{Revision: 700, Until: until}, Log{Revision: 700, Until: until, Damage: "segment 9 is missing"}
	suspicious := Log{Revision: 700, Until: until, Suspicion: "backup later has no keys"}
	for _, c := range []struct {
		hosts        string
		log          Log
		rev, pending int64
		want         string // in the lines or in the error
		lostAfter    time.Time
	}{
		{hosts: "empty", log: whole, want: "etcdha restore backup --rev 700 ", lostAfter: until},
		{hosts: "empty", log: whole, rev: 650, want: "etcdha restore backup --rev 650 ", lostAfter: installed.AddDate(0, 1, 0)},
		{hosts: "empty", log: whole, rev: 701, want: "have the revisions from 500 to 700"},
		{hosts: "empty", log: whole, rev: 499, want: "have the revisions from 500 to 700"},
		{hosts: "empty", log: damaged, want: "segment 9 is missing: the newest moment that can be proven, of 2026-03-03 00:00:00 UTC: --rev 700"},
		{hosts: "empty", log: damaged, rev: 700, want: "etcdha restore backup --rev 700 ", lostAfter: until},
		{hosts: "empty", log: damaged, rev: 500, want: "etcdha restore backup --name"},
		{hosts: "empty", log: Log{Revision: 500, Unread: "503"}, want: "read the changes after backup backup: 503: repeat the command;"},
		{hosts: "empty", log: Log{Revision: 500, Unread: "503"}, rev: 650, want: "503: repeat the command;"},
		{hosts: "whole off, empty, empty", log: Log{Revision: 500, Unread: "503"}, want: "The changes in the store may be newer, and could not be read: 503."},
		{hosts: "empty", log: suspicious, want: "may include a loss of data: backup later has no keys: choose a moment from --rev 500, the backup, to --rev 700,"},
		{hosts: "empty", log: suspicious, rev: 650, want: "etcdha restore check backup --rev 650"},
		{hosts: "whole off, empty, empty", log: whole, rev: 550, want: "etcdha restore /var/lib/etcd/member.lost "},
		{hosts: "whole off, empty, empty", log: whole, rev: 550, want: "--rev has no effect"},
		{hosts: "whole off, empty, empty", log: whole, want: "The store has newer ones than "},
		{hosts: "whole off, empty, empty", log: whole, pending: 99, want: "etcdha restore backup --rev 700 ", lostAfter: until},
		{hosts: "whole off, empty, empty", log: damaged, pending: 100, want: "etcdha restore /var/lib/etcd/member.lost "},
		{hosts: "whole off, whole off, empty", log: damaged, want: "etcdha host start etcd"},
	} {
		v := world(strings.Split(c.hosts, ", ")...)
		v.Backup.Log, v.Revision = c.log, c.rev
		if d := v.Hosts[0].Etcd.Data; d != nil {
			d.Pending = c.pending
		}
		plan, err := v.Plan()
		if got := strings.ReplaceAll(fmt.Sprint(v.Happened(), plan, err, ": ", fail.Hint(err)), "\\\n    ", ""); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
		v.LoseAfter = time.Time{}
		_, err = v.Plan()
		if loss, ok := errors.AsType[*LossError](err); !c.lostAfter.IsZero() && (!ok || !loss.After.Equal(c.lostAfter)) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The first host has a copy of the store, without the log.
func TestRestoreOnTheHostWithTheLog(t *testing.T) {
	v := world("empty", "empty", "empty")
	copied := *v.Backup
	v.Backup.Log.Revision, v.Hosts[0].Backup = 700, &copied
	if on, err := v.restoring(&source{way: restores}); on != v.Hosts[1] {
		t.Errorf("%+v, %v", on, err)
	}
}

// A voter has not answered in time, and its data could not be read while it changed them. They are not set aside.
func TestSlowVoterIsAwaited(t *testing.T) {
	v := world("whole", "whole", "whole")
	slow := v.Hosts[2]
	slow.Etcd.Serves, slow.Etcd.Data = nil, &Data{State: State{Cluster: slow.Etcd.Data.Cluster, Member: slow.Etcd.Data.Member}, Busy: true}
	if step, err := v.Next(); err != nil || step.Kind != Wait || step.On[0] != slow {
		t.Errorf("%+v, %v", step, err)
	}
	if plan, err := v.Plan(); len(plan) > 0 || err != nil {
		t.Errorf("the plan is %+v, %v", plan, err)
	}
}

// The data of a member come back without the key of the backups, and so does the last check.
func TestSalvageNeedsNoKey(t *testing.T) {
	v := world("whole off", "empty", "empty")
	v.Backup.Log.Revision, v.Backup.Keys, v.Backup.Opens = 550, []string{"age1"}, false
	plan, err := v.Plan()
	if err != nil || strings.TrimSpace(plan[len(plan)-1].Lines[0]) != "etcdha restore check backup" {
		t.Errorf("%+v, %v", plan, err)
	}
}

func TestDamagedDataAreSalvaged(t *testing.T) {
	for _, c := range []struct {
		hosts   string
		verdict salvage.Verdict // of the first host
		want    string
		loses   bool
	}{
		{"whole off", salvage.Complete, "etcdha restore /var/lib/etcd/member.lost ", false},
		{"whole off", salvage.Prefix, "etcdha restore /var/lib/etcd/member.lost ", true},
		{"whole off", salvage.Partial, "etcdha restore backup ", true},
		{"whole off, whole off, whole off", salvage.Prefix, "2 of 3 members have their data", false},
	} {
		v := world(strings.Split(c.hosts, ", ")...)
		d := v.Hosts[0].Etcd.Data
		d.Damage, d.Verdict = "page 7", c.verdict
		plan, err := v.Plan()
		if got := fmt.Sprint(v.Happened(), plan); err != nil || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s, %v", c, got, err)
		}
		v.LoseAfter = time.Time{}
		_, err = v.Plan()
		if _, asks := errors.AsType[*LossError](err); asks != c.loses {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The damaged data of an earlier recovery do not say when Kubernetes was installed.
func TestALaterBackupReplacesDamagedData(t *testing.T) {
	v := world("whole off")
	e := &v.Hosts[0].Etcd
	e.Data, e.Kept = nil, e.Data
	e.Kept.Damage, e.Kept.Verdict, e.Kept.Born = "no meta page", salvage.Prefix, time.Time{}
	v.Backup.Cluster, v.Backup.Revision = 8, 1_000_000_700
	if got := v.Happened(); !strings.HasPrefix(got, "No host has the data") {
		t.Error(got)
	}
}
