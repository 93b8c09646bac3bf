package recovery

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestPlans(t *testing.T) {
	for hosts, want := range map[string]string{
		"whole, whole, whole":             "",
		"whole, whole, whole off":         "start etcd with its data m3",
		"whole off, whole off, whole off": "start etcd m1 m2 m3",
		"whole, whole, empty": "stop kube-apiserver m3; stop etcd m3; join the cluster, and get its data m3; " +
			"start kube-apiserver m3",
		"whole, whole, founded": "stop kube-apiserver m3; stop etcd m3; join the cluster, and get its data m3; " +
			"start kube-apiserver m3",
		"whole off, founded, founded": "stop kube-apiserver and etcd m1 m2 m3; restore the data m1; " +
			"start etcd and kube-apiserver m1; join the cluster, and get its data m2; join the cluster, and get its data m3; " +
			"start kube-apiserver m2 m3; take a backup m1; compare with the old backup m1",
		"empty, whole off, behind off": "stop kube-apiserver m1; stop etcd m1; start etcd m2 m3; " +
			"join the cluster, and get its data m1; start kube-apiserver m1",
		"empty off, empty off, behind": "stop kube-apiserver and etcd m1 m2 m3; restore the data m1; " +
			"start etcd and kube-apiserver m1; join the cluster, and get its data m2; join the cluster, and get its data m3; " +
			"start kube-apiserver m2 m3; take a backup m1; compare with the old backup m1",
		"empty expired": "stop kube-apiserver and etcd m1; restore the data m1; " +
			"renew the certificates m1; start etcd and kube-apiserver m1; let kubelet renew its certificate m1; take a backup m1; " +
			"compare with the old backup m1",
		"whole, whole, whole, empty off, empty off": "stop kube-apiserver m4 m5; remove lost members m4; " +
			"join the cluster, and get its data m4; join the cluster, and get its data m5; start kube-apiserver m4 m5",
		"founded": "stop kube-apiserver and etcd m1; restore the data m1; " +
			"start etcd and kube-apiserver m1; take a backup m1; compare with the old backup m1",
	} {
		if got := steps(world(hosts).plan()); got != want {
			t.Errorf("%s:\n got %s\nwant %s", hosts, got, want)
		}
	}
}

// Each case changes what the hosts report, and has a part of the plan, of its risks or of the refusal.
func TestSituations(t *testing.T) {
	for name, c := range map[string]struct {
		hosts  string
		change func(*View)
		want   string
	}{
		"another CA": {"whole, whole, empty", func(v *View) { v.Hosts[2].EtcdCAs = []string{"other"} },
			"the hosts belong to two clusters (they have different CAs)"},
		"the same CA, and other members": {"whole, whole, whole", func(v *View) {
			s := &State{Cluster: 9, Members: []dbfile.Member{member(9)}, UID: "other"}
			v.Hosts = append(v.Hosts, &Host{Name: "m9", Etcd: Etcd{Serving: s}})
		}, "two clusters (they have different members)"},
		"the store of a twin at the same addresses": {"whole", func(v *View) { v.Backup.Content.UID = "twin" },
			"the store belongs to one cluster and the hosts to another"},
		"that store, and no data": {"empty", func(v *View) {
			v.Backup.Content.KubernetesCAs, v.Hosts[0].KubernetesCAs = []string{"twin"}, []string{"own"}
		}, "the store belongs to one cluster and the hosts to another (the two clusters have different CAs)"},
		"a rebuilt cluster":          {"founded used", nil, "m1 has the data of a different cluster, and"},
		"a rebuilt cluster, stopped": {"founded used off", nil, "m1 has the data of a different cluster, and"},
		"a rebuilt cluster, on request": {"founded used", func(v *View) { v.Replace = []string{v.Hosts[0].state().Fingerprint()} },
			"etcdha restore backup "},
		"empty clusters": {"founded bare, founded bare, founded", (*View).loseStore, "no reachable host has"},
		"a client that is refused": {"whole, empty, empty",
			func(v *View) { v.Hosts[1].Etcd.ClientErr = &remote.Failure{Message: "bad certificate"} },
			"m2: bad certificate"},
		"a member that runs is not gone": {"whole, empty, empty", func(v *View) { v.loseLogin(0, Answers); v.Gone = []string{"m1"} },
			"etcd on m1 is running"},
		"one round of questions": {"whole, empty, empty", func(v *View) { v.loseLogin(0, Blocked); v.LoseAfter = time.Time{} },
			"add: --gone m1 --lose-after 2026-02-02T00:00:00Z"},
		"a join while a voter is off": {"whole, whole, whole, empty, whole",
			func(v *View) { v.loseLogin(4, Blocked) }, "m4 cannot join: etcd cannot add a member while m5 is down"},
		"a host that is only off": {"whole off, whole off, whole off", func(v *View) {
			v.loseLogin(2, Blocked)
			v.loseLogin(1, Blocked)
		}, "start it instead"},
		"a host that refuses the login": {"empty, empty, whole off", func(v *View) {
			v.loseLogin(2, Closed)
			v.Unreachable[0].Refuses = true
		}, "m3 is running and may have newer data, but the login fails"},
		"an API that serves elsewhere": {"whole off, whole off, whole off", func(v *View) {
			v.loseLogin(2, Blocked)
			v.loseLogin(1, Blocked)
			v.Witnesses, v.Gone = &Witnesses{Served: 700}, []string{"m2", "m3"}
		}, "the cluster is alive"},
		"an API that serves an empty cluster": {"whole off, whole off, whole off", func(v *View) {
			v.loseLogin(2, Blocked)
			v.loseLogin(1, Blocked)
			v.Witnesses = &Witnesses{Served: 200}
		}, "etcdha restore "},
		"disks that were reverted": {"behind", func(v *View) { v.Hosts[0].Etcd.Serving.Revision = 400 }, "add: --at backup"},
		"a named node whose etcd has moved away": {"whole", func(v *View) {
			v.Hosts = append(v.Hosts, &Host{Name: "m2", Addresses: addressesOf(member(2)), Named: true, Hints: []dbfile.Member{member(2)}})
		}, "The cluster serves, with 1 voter.\n<nil>"},
		"a sound majority, and the backup of another restore": {"whole off, whole off, empty", func(v *View) {
			v.Backup.Cluster, v.Backup.Revision = 8, 1_000_000_700
		}, "m1 has the data of a different cluster, and"},
		"a removal that only damaged data know": {"whole damaged off, whole off", func(v *View) {
			d := v.Hosts[0].Etcd.Data
			d.Members, d.Removed = d.Members[:1], 1
		}, "etcdha host start etcd apiserver\netcdha snapshot save"},
		"files that were deleted under etcd": {"whole", func(v *View) { v.Hosts[0].Etcd.Data = nil },
			"save the data immediately on that host"},
		"a full disk for the WAL": {"empty, empty", func(v *View) { v.Hosts[0].Etcd.WALDir = "/wal" }, "m1 has less than 128 MiB free for /wal"},
		"a rebuilt cluster with new CAs": {"founded used", func(v *View) {
			v.Replace, v.Backup.Files = []string{v.Hosts[0].state().Fingerprint()}, true
			v.Backup.Content.KubernetesCAs, v.Hosts[0].KubernetesCAs = []string{"old"}, []string{"new"}
		}, "kubeadm reset"},
		"the same CA, and damaged data of another cluster": {"whole", func(v *View) {
			other := newHost(member(9), State{Cluster: 9}, []string{"damaged"})
			v.Hosts = append(v.Hosts, other)
		}, "two clusters (they have different members)"},
		"a partition": {
			"whole off, whole off",
			func(v *View) { v.Hosts[0].Links[member(2).PeerURLs[0]] = Link{State: Blocked} },
			"m1 cannot reach m2",
		},
		"a partition from a member without a login": {"whole, whole, empty", func(v *View) {
			url := member(2).PeerURLs[0]
			v.Hosts, v.Unreachable = []*Host{v.Hosts[0], v.Hosts[2]}, []*Unreachable{{Addresses: addressesOf(member(2)), Err: errors.New("refused")}}
			v.Hosts[0].Etcd.Serving, v.Hosts[0].Links[url] = nil, Link{State: Blocked}
			v.Hosts[1].Links[url] = Link{State: Answers, HasData: true, Cluster: v.Backup.Cluster}
		}, "m1 cannot reach m2"},
		"a full disk":     {"empty", func(v *View) { v.Hosts[0].Free = 1 << 20 }, "m1 has 1.0 MiB free"},
		"a missing image": {"empty, empty", func(v *View) { v.Hosts[1].Unprepared = &remote.Failure{Message: "no image"} }, "m2: no image"},
		"an invalid manifest": {"whole off", func(v *View) {
			v.Hosts[0].Etcd.Service, v.Hosts[0].Unprepared = "", &remote.Failure{Message: "invalid"}
		}, "m1: invalid"},
		"an unavailable backup": {"empty", func(v *View) {
			v.Backup.Unavailable = "503"
		}, "is unavailable: 503: repeat the command; if the store keeps failing, add --rev 500"},
		"a missing key":               {"empty", (*View).loseKey, "none of the provided keys can decrypt it"},
		"a salvage needs no key":      {"whole off, empty, empty", (*View).loseKey, "apiserver\netcdha recover compare backup\n"},
		"disks that were rolled back": {"whole off", func(v *View) { v.Backup.Log.Revision = 700 }, "etcdha restore backup --rev 700 "},
		"a copy of the store without the log": {
			"empty, empty",
			func(v *View) { v.Hosts[0].Backup = new(*v.Backup); v.Backup.Log.Revision = 700 },
			"--rev 700 --set-aside --name=m2",
		},
		"damaged data from before a restore": {"whole damaged off", func(v *View) {
			v.Backup.Cluster, v.Backup.Revision = 8,
				1_000_000_700
		}, "No host has the cluster's data"},
	} {
		v := world(c.hosts)
		if c.change != nil {
			c.change(v)
		}
		if got := v.describe(); !strings.Contains(got, c.want) {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

// The db of an early etcd 3.5 has no client URLs, and only the name of the first member.
func TestMembersWithoutAttributes(t *testing.T) {
	for hosts, want := range map[string]string{
		"whole off, whole off, empty": "member join --set-aside --endpoints=https://10.0.0.1:2379,https://10.0.0.2:2379 m3 --peer-urls=",
		"empty, empty, empty":         " m3 --peer-urls=https://10.0.0.3:2380",
	} {
		v := world(hosts)
		shared := v.Backup.Content.Members // with the data of the hosts
		for i, h := range v.Hosts {
			h.Hints, shared[i].ClientURLs = nil, nil
		}
		shared[1].Name, shared[2].Name = "", ""
		v.Hosts[2].Etcd = Etcd{DataDir: "/var/lib/etcd"} // it has lost its settings, too
		if got := v.describe(); !strings.Contains(got, want) {
			t.Errorf("%s:\n%s", hosts, got)
		}
	}
}

// Settings name a host that the backup does not have. It was added later, unless the cluster has removed a member.
func TestAHostThatOnlySettingsName(t *testing.T) {
	for removed, asks := range []int{1, 0} {
		v := world("empty")
		v.Hosts[0].Hints = append(v.Hosts[0].Hints, member(2))
		v.Backup.Content.Removed, v.Backup.Content.APIServers = removed, map[string]bool{"10.0.0.2": false}
		v.Unreachable = []*Unreachable{{Addresses: v.Undiscovered(), Err: errors.New("no route")}}
		if got := v.describe(); strings.Count(got, "--gone") != asks {
			t.Errorf("after %d removals:\n%s", removed, got)
		}
	}
}

// The backup has revision 500, and a whole member 600.
func TestCapturedChangesComeBack(t *testing.T) {
	until := installed.AddDate(0, 2, 1)
	whole, damaged := Log{Revision: 700, Until: until}, Log{Revision: 700, Until: until, Damage: "segment 9 is missing"}
	suspicious, unread := Log{Revision: 700, Until: until, Suspicion: "backup later has no keys"}, Log{Revision: 500, Unread: "503"}
	for _, c := range []struct {
		hosts string
		log   Log
		rev   int64
		want  string
	}{
		{"empty", whole, 0, "etcdha restore backup --rev 700 .*--lose-after 2026-03-03T"},
		{"empty", whole, 650, "etcdha restore backup --rev 650 .*--lose-after 2026-02-02T"},
		{"empty", whole, 701, "cover only the revisions from 500 to 700"},
		{"empty", whole, 499, "cover only the revisions from 500 to 700"},
		{"empty", damaged, 0, "segment 9 is missing: to restore only the changes that can be verified " +
			".up to 2026-03-03 00:00:00 UTC., add --rev 700"},
		{"empty", damaged, 700, "etcdha restore backup --rev 700 "},
		{"empty", damaged, 500, "etcdha restore backup --set-aside"},
		{"empty", unread, 0, "cannot read the changes after backup backup: 503: repeat the command;"},
		{"empty", unread, 650, "503: repeat the command;"},
		{"whole off, empty, empty", unread, 0, "The changes in the store may be newer, but could not be read: 503."},
		{"empty", suspicious, 0, "backup later has no keys: choose the revision to restore, between --rev 500 .the backup. and --rev 700"},
		{"empty", suspicious, 650, "etcdha recover compare backup --rev 650"},
		{"whole off, empty, empty", whole, 550, "--rev has no effect.*etcdha restore salvaged.db "},
		{"whole off, empty, empty", whole, 0, "The store has newer data than m1"},
		{"whole off, whole off, empty", Log{Revision: 550, Damage: "segment 9 is missing"}, 0, "will not lose any data"},
	} {
		v := world(c.hosts)
		v.Backup.Log, v.Revision, v.LoseAfter = c.log, c.rev, time.Time{}
		if got := v.describe(); !regexp.MustCompile("(?s)" + c.want).MatchString(got) {
			t.Errorf("%+v:\n%s", c, got)
		}
	}
}

// A voter has not answered in time, and its data could not be read while it changed them. They are not set aside.
func TestSlowVoterIsAwaited(t *testing.T) {
	v := world("whole, whole, whole")
	slow := v.Hosts[2]
	slow.Etcd.Serving, slow.Etcd.Data = nil, &Data{Busy: true}
	if step, err := v.Next(); err != nil || step.Label() != "m3: wait for etcd" {
		t.Errorf("%+v, %v", step, err)
	}
}

func TestPartialSalvageIsOfferedBesideTheBackup(t *testing.T) {
	v := world("whole damaged off, whole off, empty")
	v.Salvage = v.SalvageDue()
	v.Salvage.Err = fail.ErrVerification
	faults := v.Faults()
	hint := fail.Hint(faults[len(faults)-1]).Text
	if !regexp.MustCompile(`etcdha restore salvage \S+ --accept-missing --out`).MatchString(hint) {
		t.Errorf("%v: hint %q", faults, hint)
	}
}

func TestDamagedDataAreSalvaged(t *testing.T) {
	for want, result := range map[string]Salvage{
		"every acknowledged write from m1, m2.*restore salvaged.db [^(]*$": {Verdict: salvage.Complete, Revision: 600},
		"restore backup .*writes after .* .revision 500. may":              {Verdict: salvage.Prefix, Revision: 450},
		"Cannot recover a complete, consistent state.*restore backup ":     {Err: fail.ErrVerification},
		"^salvage on m1: no room":                                          {Err: errors.New("no room")},

		"restore salvaged.db .*writes after 2026-02-02 00:00:00 UTC .revision 550. may be lost": {Verdict: salvage.Prefix, Revision: 550},
	} {
		v := world("whole damaged off, whole off, empty")
		due := v.SalvageDue()
		result.From, result.On, result.File = due.From, due.On, "salvaged.db"
		v.Salvage, v.LoseAfter = &result, time.Time{}
		if got := v.describe(); !regexp.MustCompile("(?s)" + want).MatchString(got) {
			t.Errorf("want %s:\n%s", want, got)
		}
	}
}
