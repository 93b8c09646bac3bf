//go:build linux

package nodes

import (
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

var lossSeed = flag.Uint64("loss-seed", 1, "the seed that decides when each form loses its data")

var (
	// gateForms run for every change. Like singleForms, they start with one member.
	gateForms   = []string{"centos", "sample"}
	singleForms = []string{"hard-way", "loopback", "cfssl", "debian", "playbook", "pigsty", "kubeadm", "nohup"}

	// installerForms and guideForms start with several members. Together, they would reach the time limit of one story.
	installerForms = []string{"autobase", "ocean", "chef", "kubeasz", "kubekey"}
	guideForms     = []string{"blog", "contrib", "follow-me", "no-data-dir", "kubeadm-external"}
)

func TestTwoFormsOfAMember(t *testing.T) { playForms(t, "3.7", gateForms) }

func TestFormsOfEtcd35(t *testing.T) { playForms(t, "3.5", slices.Concat(gateForms, singleForms)) }

func TestInstallerFormsOfEtcd37(t *testing.T) { playForms(t, "3.7", installerForms) }

func TestGuideFormsOfEtcd37(t *testing.T) { playForms(t, "3.7", guideForms) }

func playForms(t *testing.T, version string, names []string) {
	t.Parallel()
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := readForm(t, name)
			f.version = version
			f.live()
		})
	}
}

// live plays the whole life of a form. No step waits for a job of the service, and no command gets a second try.
func (f *form) live() {
	f.startMembers()
	added, successor := f.bootHost(), f.bootHost()
	f.startClient()

	for _, step := range []func(){
		f.protect,
		func() { f.add(added) },
		f.changeSettings,
		func() { f.replaceSecond(successor) },
		f.loseDataAndRecover,
	} {
		step()
		f.expectNoDanger()
	}
	f.awaitSafety()
}

// awaitSafety waits until status on each member's host has no warning, except that two voters tolerate no failure.
func (f *form) awaitSafety() {
	f.t.Helper()
	for _, n := range f.members {
		if len(f.members) > 2 {
			n.eventually("etcdha status")
			continue
		}
		n.eventually(`etcdha status | tee /dev/stderr >verdict; grep -q daemons verdict
			test -z "$(grep -E '^  (warning|danger) ' verdict | grep -v 'has 2 healthy voters')"`)
	}
}

// expectNoDanger runs status on each member's host. It may warn, as of a daemon that has just started, or of two voters.
func (f *form) expectNoDanger() {
	f.t.Helper()
	for _, n := range f.members {
		r := n.run("etcdha status")
		f.logf("%s", r.stdout)

		hasVerdict := r.code == 0 || r.code == 13
		if !hasVerdict || strings.Contains(r.stdout, "  danger ") || strings.Contains(r.stdout, "no backup") {
			f.t.Errorf("status on %s has the exit code %d:\n%s%s", n.name, r.code, r.stdout, r.stderr)
		}
	}
}

// etcdha runs a command on the first host, and returns what it has printed.
func (f *form) etcdha(line string, code int, parts ...string) string {
	f.t.Helper()
	first := f.members[0]
	if strings.HasPrefix(line, "member ") {
		line += " " + f.line(first, "member-flags")
	}
	return first.prints("etcdha "+line+" "+f.line(first, "flags"), code, parts...)
}

// put writes a key that the recovery has to bring back.
func (f *form) put(key string) {
	f.t.Helper()
	f.etcdctl(f.members[0], "put /life/"+key+" "+key)
}

// protect takes the backup of the README, and then starts the service with the same store.
func (f *form) protect() {
	var hosts []string
	for _, n := range f.members {
		hosts = append(hosts, n.name)
	}

	f.put("before-save")
	f.etcdha("snapshot save --store "+f.parts["store"], 0)
	f.etcdha("init --store "+f.parts["store"]+" --hosts "+strings.Join(hosts, ","), 0)
	f.guard()
}

// guard guards each etcd if status says so. Two static pods have to wait for a third voter.
func (f *form) guard() {
	for _, n := range f.members {
		status := n.run("etcdha status").stdout
		mustGrow := strings.Contains(status, "add a third voter first") && n.run("test -e "+etcdflags.Manifest).code == 0

		if strings.Contains(status, "would start an empty cluster") && !mustGrow {
			n.must("etcdha member guard --yes " + f.line(n, "member-flags") + " " + f.line(n, "flags"))
		}
	}
}

func (f *form) add(n *node) {
	line := "member add " + f.line(n, "new-host") + " --ssh"
	if slices.Contains([]string{"debian", "loopback", "nohup"}, f.name) { // a member at localhost first needs an address
		advice := regexp.MustCompile(`(?m)etcdha member (update|restart) .*`).FindAllString(f.etcdha(line, 11), -1)
		f.members[0].must(strings.Join(advice, "\n"))
	}

	f.put("before-add")
	before := n.listFiles()
	printed := f.etcdha(line, 0, f.line(n, "add-prints"))
	n.hasChangedAsPlanned(before, printed)

	f.members = append(f.members, n)
	f.isCopy(n, f.members[0])

	if len(f.members) == 3 {
		f.guard()
	}
}

// changeSettings changes two settings. It also renews the certificates, if a host has the key of the CA.
func (f *form) changeSettings() {
	f.put("before-set")
	f.etcdha("member restart --ssh --set quota-backend-bytes=3000000000 --set auto-compaction-retention=2h", 0)

	want := map[string]any{"quota-backend-bytes": 3e9, "auto-compaction-retention": "2h0m0s", "etcd-version": f.version}
	for _, n := range f.members {
		got := n.effectiveSettings()
		got["etcd-version"] = got["etcd-version"].(string)[:len(f.version)]
		for key := range want {
			if got[key] != want[key] {
				f.t.Errorf("%s: %s is %v, want %v", n.name, key, got[key], want[key])
			}
		}
	}

	if strings.Contains(f.listMembers(f.members[0]), "https:") && f.parts["certificates"] == "" {
		f.etcdha("member restart --ssh --renew-certificates", 0)
	}
}

func (f *form) replaceSecond(successor *node) {
	old := f.members[1]
	f.put("before-replace")
	f.etcdha("member replace "+old.memberName()+" "+f.line(successor, "new-host")+" --ssh", 0)
	f.members[1] = successor

	f.isCopy(successor, f.members[0])
	old.must(`test -z "$(pgrep -x etcd)"`)
}

// loseDataAndRecover removes the directories of all members. After one recovery, each member has the same peers and keys as before.
func (f *form) loseDataAndRecover() {
	stateOf := func(n *node) string { return f.listMembers(n) + f.etcdctl(n, "get --prefix /life/") }
	want := stateOf(f.members[0])
	f.awaitLoss()

	stop := "systemctl kill --signal=KILL $(own-unit); systemctl stop $(own-unit)"
	if f.hasStaticPods() {
		stop = "etcdha host stop etcd"
	}
	for _, n := range f.members {
		n.must(stop + "; rm -r " + f.line(n, "data"))
	}
	acknowledged := f.stopClient()

	f.members[0].prints("etcdha recover --yes"+anyLoss, 0)
	f.expectLastWrites(acknowledged)

	for _, n := range f.nodes {
		if !slices.Contains(f.members, n) {
			n.must(`test -z "$(pgrep -x etcd)"`)
			continue
		}
		if diff := cmp.Diff(want, stateOf(n)); diff != "" {
			f.t.Errorf("members and keys of %s (-before the loss +after the recovery):\n%s", n.name, diff)
		}
	}
}

// awaitLoss lets the client go on for up to 40 writes. That covers the time in which the services reload their configuration.
func (f *form) awaitLoss() {
	random := rand.New(rand.NewPCG(*lossSeed, uint64(crc32.ChecksumIEEE([]byte(f.t.Name())))))
	first, count := f.members[0], "wc -l </var/tmp/acknowledged"
	first.eventually(fmt.Sprintf("test $(%s) -ge %d", count, f.number(first.must(count))+random.IntN(40)))
}

// listMembers returns the names, the URLs and the roles of the members. It omits their ids, which a recovery changes.
// It resolves the names of hosts, because a recovered member spells its peer URL as its own unit does.
func (f *form) listMembers(n *node) string {
	f.t.Helper()
	list := f.etcdctl(n, "member list | cut -d , -f 2- | sort")
	for _, host := range f.nodes {
		number := lastNumber(host)
		for _, name := range []string{host.name, host.name + "." + domain, "[" + ipv6Prefix + number + "]", natPrefix + number} {
			list = strings.ReplaceAll(list, "//"+name+":", "//"+host.address+":")
		}
	}
	return list
}

func (n *node) memberName() string {
	n.t.Helper()
	return find(n.t, `"name":"(.*?)"`, n.must("start-record"))
}

// effectiveSettings returns what etcd has logged at its last start, without what belongs to its host or to its first start.
func (n *node) effectiveSettings() (settings map[string]any) {
	n.t.Helper()
	own := regexp.MustCompile(fmt.Sprintf(`\b(%s|%s|%s)\b|\.%[4]s:|::%[4]s\]`, n.name, n.memberName(), n.address, lastNumber(n)))
	record := own.ReplaceAllString(n.must("start-record"), "HOST")
	expect.NoError(n.t, json.Unmarshal([]byte(record), &settings))

	const ofFirstStart = "initial-cluster initial-cluster-state initial-cluster-token member-initialized discovery-srv"
	for key := range strings.FieldsSeq("ts max-cpu-set " + ofFirstStart) {
		delete(settings, key)
	}
	return settings
}

// isCopy compares the settings, the user, and the owners and modes of the files.
func (f *form) isCopy(n, model *node) {
	f.t.Helper()
	settings := model.effectiveSettings()

	// A new host gets a unit without a container, and the paths of the existing host.
	isContainer := settings["data-dir"] == containerDataDir
	if isContainer {
		settings["data-dir"], settings["member-dir"] = "/var/lib/etcd", "/var/lib/etcd/member"
	}
	if diff := cmp.Diff(settings, n.effectiveSettings()); diff != "" {
		f.t.Errorf("the settings differ (-%s +%s):\n%s", model.name, n.name, diff)
	}

	line := "ps -o user= -C etcd"
	for _, name := range slices.Sorted(maps.Keys(f.parts)) {
		if strings.HasPrefix(name, "/") && !strings.HasPrefix(name, "/usr/lib") && !isContainer {
			file := strings.Replace(name, strings.TrimSpace(f.parts["unit"])+".service", "$(own-unit)", 1)
			line += "; stat -c '" + name + " %U:%G %a' " + file
		}
	}
	if want, got := model.must(line), n.must(line); got != want {
		f.t.Errorf("%s has\n%s\nwant\n%s", n.name, got, want)
	}
	n.must(f.part(n, "check"))
}

// A new host has a firewall, cannot run etcd, and has a unit of its own with a small quota. None of that costs the cluster a write.
func TestFaultsOfANewHost(t *testing.T) {
	t.Parallel()
	f := readForm(t, "pigsty")
	f.startMembers()
	w1, w2 := f.members[0], f.bootHost()
	const add, firewall = "etcdha member add w2 --ssh", " pref 1 iif eth0 ipproto tcp dport 2380 prohibit"

	w2.must("ip rule add pref 2 lookup local; ip rule del pref 0; ip rule add" + firewall)
	w1.prints(add, 11, "cannot connect to http://"+w2.address+":2380", "firewall")
	w2.must("ip rule del" + firewall)

	w2.write(etcdUnitFile+".d/site.conf", "[Service]\nReadOnlyPaths=/data\n")
	w1.prints(add, 1, "read-only file system", "the learner is removed")
	w1.lists(memberNames, "w1")
	w2.must("test ! -e " + etcdUnitFile + "; test ! -e /etc/etcd/etcd.conf; ! systemctl is-active etcd")
	if status := w1.must("etcdha member status"); strings.Contains(status, "not finished") {
		t.Errorf("work is left:\n%s", status)
	}

	w2.must("rm " + etcdUnitFile + ".d/site.conf")
	w1.must(`for i in 1 2 3 4; do head -c 1000000 /dev/zero | tr '\0' x | etcdctl put large$i; done`)
	f.write(w2, "")
	w2.must("sed -i s/0.0.0.0:2379/127.0.0.1:2379/ /etc/etcd/etcd.conf; echo 'quota-backend-bytes: 2000000' >>/etc/etcd/etcd.conf")
	w1.prints(add, 11, "would not listen at "+w2.address)
	w2.must("sed -i s/127.0.0.1:2379/0.0.0.0:2379/ /etc/etcd/etcd.conf")
	w1.prints(add, 0, "set --quota-backend-bytes=", "2 voters, 2 healthy")
	w1.must(`etcdctl put a b; test -z "$(etcdctl alarm list)"`)
	w2.must("systemctl show etcd --property=TimeoutStartUSec | grep infinity")
}
