//go:build linux

package nodes

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/plantext"
)

// lockFile exists on a host where recover has logged in.
const lockFile = "/run/etcdha-recover.lock"

// noteUntouched notes the processes of other clusters, and those of a majority that still serves.
func (d *disaster) noteUntouched() {
	d.node(stranger).must("rm -f " + lockFile)
	hosts := append(d.with(foreign), d.node(stranger))
	if d.isMajority(healthy, refusing) {
		hosts = append(hosts, d.with(healthy, refusing)...)
	}
	for _, n := range hosts {
		d.untouched[n] = n.must(etcdPID)
	}
}

func (d *disaster) checkUntouched() {
	for n, before := range d.untouched {
		if now := n.must(etcdPID); now != before {
			d.t.Fatalf("the healthy etcd of %s was process %s, and is %s", n.name, before, now)
		}
	}
	if saved, _ := filepath.Glob(d.lab.Share() + "/foreign/*/*/snapshots/*"); len(saved) != 1 {
		d.t.Fatalf("the store of the other cluster has %q", saved)
	}
	if hasLoggedIn := d.node(stranger).run("rm "+lockFile).code == 0; hasLoggedIn && !slices.Contains(d.hosts, stranger) {
		d.t.Fatal("it has logged in to a cluster that nobody has named")
	}
}

// reachable returns the hosts that are on, and of this cluster.
func (d *disaster) reachable() []*node {
	return d.with(healthy, rebooted, stopped, wiped, damaged, cutOff, refusing)
}

// checkOneCluster fails if two clusters with the data have a quorum.
func (d *disaster) checkOneCluster() {
	serving := make(map[uint64]string)
	for _, n := range d.reachable() {
		if answer, err := d.read(n); err == nil && answer.Count > 0 {
			serving[answer.Header.ClusterId] = n.name
		}
	}
	if len(serving) > 1 {
		d.t.Fatalf("two clusters serve: %v", serving)
	}
}

var hostTable = regexp.MustCompile(`(?ms)^HOST .*?\n\n`)

// hasChanged reports whether a host has changed by itself, as when it was still booting.
func hasChanged(r result) bool {
	tables := hostTable.FindAllString(r.stdout, 2)
	return len(tables) == 2 && tables[0] != tables[1]
}

// checkAgreement compares a dry run with the call after it, if both have found the hosts in the same state.
func (d *disaster) checkAgreement(tried, done result) {
	if hostTable.FindString(tried.stdout) != hostTable.FindString(done.stdout) || strings.Contains(done.stdout, "a new plan is needed") {
		d.logf("the hosts have changed since the dry run")
		return
	}
	planned := plantext.Steps(tried.stdout)
	isTrial := len(planned) == 0 && done.code == 0 // its exit code is about a loss of all disks
	if !slices.Equal(planned, plantext.Steps(done.stdout)) {
		d.t.Fatalf("the dry run has planned other steps than the real run:\n%s%s", tried.stdout, tried.stderr)
	}
	if tried.code != done.code && !isTrial {
		d.t.Fatalf("the dry run has the exit code %d, want %d:\n%s%s", tried.code, done.code, tried.stdout, tried.stderr)
	}
}

// checkEnd compares what the calls have said with what each member serves.
func (d *disaster) checkEnd(done result) {
	tables := hostTable.FindAllString(done.stdout, -1)
	if !slices.ContainsFunc(d.reachable(), func(n *node) bool { return strings.Contains(tables[len(tables)-1], n.name+"    serves") }) {
		if len(plantext.Steps(d.printed)) > 0 {
			d.t.Fatal("it has planned steps and ended, and no member serves")
		}
		if len(d.with(foreign)) == 0 && !slices.Contains(d.hosts, stranger) {
			d.t.Fatal("it has ended, and no member serves")
		}
		return // it has seen only the other cluster, which is healthy
	}
	for _, n := range d.reachable() {
		lost, id := d.lostOn(n)
		if d.isMajority(healthy, rebooted, stopped, cutOff, refusing) && id != d.id {
			d.t.Errorf("a majority had its data, and %s serves a restored cluster", n.name)
		}
		if len(lost) > 0 && !d.etcdHasLost(lost[0], id == d.id) {
			d.checkDeclared(lost[0])
		}
		if old, _ := filepath.Glob(n.disk("/var/lib/etcd/member.*")); d.fates[n] == damaged && len(old) == 0 {
			d.t.Errorf("the old data of %s are gone", n.name)
		}
	}
	if len(d.with(off)) > 0 && strings.Contains(done.stdout, "Nothing to do") && !strings.Contains(d.flags, "--gone") {
		d.t.Error("a host is off, and there is nothing to do")
	}
}

// etcdHasLost reports whether an empty voter can have elected the member that fell behind, without any step of the recovery.
func (d *disaster) etcdHasLost(w acknowledged, sameCluster bool) bool {
	missed := !d.fellBehind.IsZero() && w.at.After(d.fellBehind)
	startedEtcd := regexp.MustCompile(`ok .*: start etcd`).MatchString(d.printed)
	electedAlone := d.emptyVoter && !startedEtcd
	return sameCluster && missed && electedAlone
}

// checkDeclared fails unless the last plan with a loss has declared that of a write.
func (d *disaster) checkDeclared(lost acknowledged) {
	all, err := plantext.Losses(d.printed, time.Now())
	expect.NoError(d.t, err)
	if len(all) == 0 {
		d.t.Fatalf("%+v is lost, and no loss was declared", lost)
	}

	declared := all[len(all)-1]
	if lost.revision <= declared.Revision || lost.at.Before(declared.Time) {
		d.t.Fatalf("%+v is lost, but the declared loss begins after %+v", lost, declared)
	}
}
