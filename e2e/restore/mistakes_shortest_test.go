package restore

import (
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The stories in this file type the shortest lines, into the directories that etcd uses. A line either restores, or refuses before
// anything has changed, and then the printed line is typed. Each story ends with one cluster that has the right data.

// guideLine returns the line of etcd's own guide for a host. It has no bump, and perhaps the token of the old cluster.
func (a *attempt) guideLine() func(*siteHost) string {
	token := pick(a.random, "", " --initial-cluster-token "+oldToken, " --initial-cluster-token "+oldToken)
	return func(h *siteHost) string { return a.restoreLine(h, a.intended, h.dataDir, " --set-aside"+token) }
}

func (a *attempt) restoreWithoutMembers() {
	a.stopAll()
	e2etest.MustEtcdha(a.t, "restore", a.intended.path, "--data-dir", a.t.TempDir()) // a look at the data, on a host without a member

	if a.random.IntN(2) == 0 {
		for _, h := range a.hosts {
			a.typeOn(h, "mv "+h.dataDir+" "+h.dataDir+".old")
		}
	}
	isRefused := a.restoreInPlace(a.hosts, func(h *siteHost) string {
		return fmt.Sprintf("etcdha restore %s --data-dir %s --set-aside", a.intended.path, h.dataDir)
	})
	expect.Equal(a.t, "the restore was refused", isRefused, true)

	a.startAll()
	a.expectRestored()
}

// restoreAtOnce types the line of the guide on all hosts at once. One host fails, so the same happens again.
func (a *attempt) restoreAtOnce() {
	a.stopAll()
	lineOf := a.guideLine()

	for _, failing := range []*siteHost{a.anyHost(), nil} {
		outputs := make([]string, len(a.hosts))
		var wg sync.WaitGroup
		for i, h := range a.hosts {
			if h == failing {
				continue
			}
			wg.Go(func() {
				out, err := a.shell(h, lineOf(h)).CombinedOutput()
				outputs[i] = string(out)
				if err != nil {
					a.t.Errorf("%s: %v\n%s", lineOf(h), err, out)
				}
			})
		}
		wg.Wait()
		a.lastPrinted = pick(a.random, outputs...)
	}

	a.startAll()
	a.expectRestored()
}

// restoreAgainAfterAStart starts two restored hosts, although the third one has failed. No client writes. The same lines then work
// on all three.
func (a *attempt) restoreAgainAfterAStart() {
	a.stopAll()
	lineOf := a.guideLine()
	a.restoreInPlace(a.hosts[:2], lineOf)
	for _, h := range a.hosts[:2] {
		a.start(h)
	}
	a.untilWatcherHasAll(a.hosts[0])

	a.stopAll()
	expect.Equal(a.t, "the restore was refused", a.restoreInPlace(a.hosts, lineOf), false)
	a.startAll()
	a.expectRestored()
}

// restoreLateHostFromStore types the same line on the last host after the restored cluster has served, and has a backup.
func (a *attempt) restoreLateHostFromStore() {
	store := " --store " + a.t.TempDir()
	save := "etcdha snapshot save --endpoints " + a.hosts[0].clientURL + store
	id := regexp.MustCompile(`\d{8}T\d{6}Z-r\d+-\w{4}`).FindString(a.typeOn(a.hosts[0], save))
	a.intended = savedFile{path: id + store, keys: a.read(a.hosts[0])}
	a.write(a.hosts[0], 5)

	a.stopAll()
	lineOf := a.guideLine()
	a.restoreInPlace(a.hosts[:2], lineOf)
	for _, h := range a.hosts[:2] {
		a.start(h)
	}
	a.write(a.hosts[0], 5)
	a.typeOn(a.hosts[0], save)

	a.intended.keys = a.read(a.hosts[0])
	expect.Equal(a.t, "the restore was refused", a.restoreInPlace(a.hosts[2:], lineOf), false)
	a.start(a.hosts[2])
	a.expectRestored()
}

// restoreWhileOneIsOff restores two hosts. The third one comes back with its old data, and is restored only later.
func (a *attempt) restoreWhileOneIsOff(lineOf func(*siteHost) string) {
	on, off := a.hosts[:2], a.hosts[2]
	a.stopAll()
	a.restoreInPlace(on, lineOf)

	a.startAll()
	if a.clusterOf(off) == a.clusterOf(on[0]) {
		a.t.Fatalf("%s has old data, and the id of the restored cluster", off.name)
	}
	for _, h := range on {
		expect.Equal(a.t, "the keys of "+h.name, a.read(h), a.intended.keys)
	}
	a.untilWatcherHasAll(on[0])

	off.etcd.Kill()
	a.typeOn(off, printedLineOf(off, a.lastPrinted))
	a.start(off)
	a.expectRestored()
}

// restoreTwice restores all hosts, and lets the cluster serve. It then types the same lines again, perhaps with another file.
func (a *attempt) restoreTwice(second func(lineOf func(*siteHost) string)) {
	lineOf := a.guideLine()
	a.stopAll()
	a.restoreInPlace(a.hosts, lineOf)
	a.startAll()
	a.expectRestored()

	a.stopAll()
	if a.random.IntN(2) == 0 { // this host knows nothing of the first restore
		a.wipe(a.hosts[0])
	}
	a.intended = pick(a.random, a.intended, a.intended, a.otherFile())
	second(lineOf)
}

func (a *attempt) restoreAllAgain(lineOf func(*siteHost) string) {
	a.restoreInPlace(a.hosts, lineOf)
	a.startAll()
	a.expectRestored()
}

// restoreOneMemberRepeatedly restores a cluster of one member, each time on a new disk that has no trace of the earlier restores.
func (a *attempt) restoreOneMemberRepeatedly() {
	h := a.hosts[0]
	var clusters []uint64

	for range 3 {
		a.stopAll()
		a.wipe(h)
		a.intended = pick(a.random, a.files...)
		a.typeOn(h, fmt.Sprintf("etcdha restore %s --data-dir %s --name %s --initial-advertise-peer-urls %s --initial-cluster %[3]s=%[4]s",
			a.intended.path, h.dataDir, h.name, h.peerURL))
		if slices.Contains(clusters, a.clusterOf(h)) {
			a.t.Errorf("the cluster id %x is repeated", a.clusterOf(h))
		}
		clusters = append(clusters, a.clusterOf(h))

		a.start(h)
		expect.Equal(a.t, "the restored keys", a.read(h), a.intended.keys)
		a.write(h, 5)
		a.untilWatcherHasAll(h)
	}
}

// restoreInPlace types a line on each of the stopped hosts. If a host refuses, the person types the first line of the refusal there,
// and the lines which that one prints on the other hosts.
func (a *attempt) restoreInPlace(hosts []*siteHost, lineOf func(*siteHost) string) (isRefused bool) {
	a.t.Helper()
	for _, h := range hosts {
		refusal := a.typeOrBeRefused(h, lineOf(h))
		if refusal == "" {
			continue
		}

		a.lastPrinted = a.typeOn(h, regexp.MustCompile(`(?m)^  etcdha restore .*$`).FindString(refusal))
		for _, other := range hosts {
			if other != h {
				a.typeOn(other, printedLineOf(other, a.lastPrinted))
			}
		}
		return true
	}
	return false
}

// typeOrBeRefused returns the refusal of a line, or "" if the line has worked.
func (a *attempt) typeOrBeRefused(h *siteHost, line string) (refusal string) {
	a.t.Helper()
	before := a.filesOf(h)

	cmd := a.shell(h, line)
	out, err := cmd.CombinedOutput()
	a.t.Logf("%s$ %s\n%s", h.name, line, out)
	if err == nil {
		a.lastPrinted = string(out)
		return ""
	}

	e2etest.ExpectExit(a.t, cmd.ProcessState.ExitCode(), 11, string(out))
	expect.Equal(a.t, "the files after a refusal", a.filesOf(h), before)
	return string(out)
}

// filesOf returns the names of all files and directories of a host, with the time of each file's last change. It omits
// the times while etcd runs.
func (a *attempt) filesOf(h *siteHost) map[string]string {
	files := make(map[string]string)
	expect.NoError(a.t, filepath.Walk(h.dir, func(name string, info fs.FileInfo, err error) error {
		files[name] = ""
		if err == nil && !info.IsDir() && hasEnded(h.etcd) {
			files[name] = info.ModTime().String()
		}
		return err
	}))
	return files
}

func printedLineOf(h *siteHost, printed string) string {
	return regexp.MustCompile(`(?m)^  etcdha restore .* --name ` + h.name + ` .*$`).FindString(printed)
}

// clusterOf returns the cluster id in the data of a host, or 0 until its etcd has bootstrapped.
func (s *site) clusterOf(h *siteHost) uint64 {
	owner, _ := datadir.In(filepath.Join(h.dir, h.dataDir)).Owner()
	return owner.Cluster
}

// expectRestored requires one cluster with the intended keys, which passes the printed check. Later writes must reach the watcher.
func (a *attempt) expectRestored() {
	a.t.Helper()
	if _, fault := a.readMembers(); fault != nil {
		a.t.Fatal(fault)
	}

	_, check, _ := strings.Cut(a.lastPrinted, "\nnext  ")
	a.typeOn(a.hosts[0], strings.TrimSpace(check)+" "+a.endpointsFlag())

	a.write(a.anyHost(), 5)
	want := a.read(a.hosts[0])
	for _, h := range a.hosts {
		if !maps.Equal(a.read(h), want) {
			a.t.Errorf("%s has other keys than %s", h.name, a.hosts[0].name)
		}
	}
	a.untilWatcherHasAll(a.hosts[0])
}
