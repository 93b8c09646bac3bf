package restore

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership"
)

var (
	mistakeStories = flag.Int("mistakes", 0, "play this `NUMBER` of seeds of TestRandomMistakes")
	firstMistake   = flag.Int("first-mistake", 0, "begin TestRandomMistakes with this `SEED`")
)

// mistakes lists what people get wrong when they restore three hosts by hand. The seeds take them in turn. Which host and which
// file a mistake concerns is random, and so are etcd's version, the token, the bump, and what happens afterwards.
var mistakes = []struct {
	name string
	play func(*attempt)
}{
	{"none", func(a *attempt) { a.restoreAll() }},
	{"no members are named", (*attempt).restoreWithoutMembers},
	{"a second restore, and an old member returns", func(a *attempt) { a.restoreTwice(a.restoreWhileOneIsOff) }},
	{"each host has its own file", func(a *attempt) {
		for i, h := range a.hosts {
			a.fileOf[h] = a.files[i]
		}
		a.restoreAll()
	}},
	{"only one host beside a quorum", (*attempt).restoreBesideQuorum},
	{"all keep the old directory", func(a *attempt) {
		for _, h := range a.hosts {
			a.keepsOld[h] = true
		}
		a.restoreAll()
	}},
	{"all have another file", func(a *attempt) {
		other := a.otherFile()
		for _, h := range a.hosts {
			a.fileOf[h] = other
		}
		a.restoreAll()
	}},
	{"one has another file", func(a *attempt) { a.fileOf[a.anyHost()] = a.otherFile(); a.restoreAll() }},
	{"one keeps the old directory", func(a *attempt) { a.keepsOld[a.anyHost()] = true; a.restoreAll() }},
	{"one is left out with an empty disk", func(a *attempt) { a.leftOut = a.laterHost(); a.restoreAll() }},
	{"one has another token", func(a *attempt) { a.withOtherToken = a.laterHost(); a.restoreAll() }},
	{"none, but prepared while the cluster serves", (*attempt).prepareWhileServing},
	{"one host is started beside a quorum", (*attempt).startBesideQuorum},
	{"none, but the last host is late", (*attempt).restoreLastHostLate},
	{"the line of the guide, twice at once", (*attempt).restoreAtOnce},
	{"the line of the guide, and an old member returns", func(a *attempt) { a.restoreWhileOneIsOff(a.guideLine()) }},
	{"etcdutl makes a cluster of each host", (*attempt).restoreSeparateClusters},
	{"the line of the guide, again after a start", (*attempt).restoreAgainAfterAStart},
	{"the line of the guide, late and from a store", (*attempt).restoreLateHostFromStore},
	{"a second restore", func(a *attempt) { a.restoreTwice(a.restoreAllAgain) }},
	{"three restores of one member", (*attempt).restoreOneMemberRepeatedly},
	{"several at once", func(a *attempt) {
		a.fileOf[a.anyHost()] = pick(a.random, a.files...)
		if a.random.IntN(2) == 0 {
			a.keepsOld[a.anyHost()] = true
		}
		a.leftOut = pick(a.random, nil, a.laterHost())
		a.withOtherToken = pick(a.random, nil, a.laterHost())
		a.restoreAll()
	}},
}

// TestRandomMistakes restores three hosts by hand, with people's mistakes. Its oracle reads every member with etcd's client.
//
// restore check ends with 0 exactly if all members are one cluster that began with the snapshot's data. Following the printed
// lines never loses a write that the quorum has. A client watches throughout, and misses nothing without an error.
func TestRandomMistakes(t *testing.T) {
	t.Parallel()
	stories := rounds.Of(2*len(mistakes), 6)
	if *mistakeStories > 0 {
		stories = *mistakeStories
	}

	for seed := *firstMistake; seed < *firstMistake+stories; seed++ {
		mistake := mistakes[seed%len(mistakes)]
		t.Run(fmt.Sprint(seed, " ", mistake.name), func(t *testing.T) {
			t.Parallel()
			mistake.play(newAttempt(t, uint64(seed)))
		})
	}
}

// An attempt is one person's restore of a site.
type attempt struct {
	*site
	files    []savedFile // oldest first
	intended savedFile   // the file that the person means to restore, and checks
	flags    string      // of each restore

	fileOf                  map[*siteHost]savedFile // where it is not the intended one
	keepsOld                map[*siteHost]bool      // the etcd is not pointed at the restored directory
	leftOut, withOtherToken *siteHost

	watcher     *watcher
	lastPrinted string // the output of the last restore in place
	isCompacted bool   // since the restore
}

func newAttempt(t *testing.T, seed uint64) *attempt {
	a := &attempt{site: newSite(t, rand.New(rand.NewPCG(seed, 0))), fileOf: map[*siteHost]savedFile{}, keepsOld: map[*siteHost]bool{}}
	a.files = a.saveFiles(len(a.hosts))
	a.watcher = a.startWatcher()
	a.untilWatcherHasAll(a.hosts[0])
	a.intended = pick(a.random, a.files...)
	a.flags = a.bumpFlags() + pick(a.random, "", " --initial-cluster-token new", " --initial-cluster-token "+oldToken)

	t.Logf("etcd %s; the intended file is %s", a.version, a.intended.path)
	return a
}

func (a *attempt) anyHost() *siteHost   { return pick(a.random, a.hosts...) }
func (a *attempt) laterHost() *siteHost { return pick(a.random, a.hosts[1:]...) }

func (a *attempt) otherFile() savedFile {
	others := slices.DeleteFunc(slices.Clone(a.files), func(f savedFile) bool { return f.path == a.intended.path })
	return pick(a.random, others...)
}

// restoredDir is where the first host restores. The lines that it prints have to name the directories of the others.
func restoredDir(h *siteHost) string { return "restored/" + h.name }

// restoreAll stops the cluster, restores the hosts with the mistakes of the attempt, starts them, and runs the check.
func (a *attempt) restoreAll() {
	a.stopAll()
	printed := a.restoreFirst()
	for _, h := range a.hosts[1:] {
		a.restoreOther(h, printed)
	}

	a.switchOver(a.hosts...)
	a.judge()
}

func (a *attempt) restoreFirst() (printed string) {
	first := a.hosts[0]
	line := a.restoreLine(first, a.intended, restoredDir(first), a.flags)
	return strings.ReplaceAll(a.typeOn(first, a.withFileOf(first, line)), a.withFileOf(first, a.intended.path), a.intended.path)
}

// restoreOther types the line that the first host has printed for h.
func (a *attempt) restoreOther(h *siteHost, printed string) (output string) {
	a.t.Helper()
	line := printedLineOf(h, printed)
	if line == "" {
		a.t.Fatalf("no line for %s:\n%s", h.name, printed)
	}

	if strings.Contains(line, " --kubernetes") {
		line += " --apiserver-stopped" // another test may run one
	}
	switch h {
	case a.leftOut:
		a.wipe(h)
		a.keepsOld[h] = true
		return ""
	case a.withOtherToken:
		line = regexp.MustCompile(` --initial-cluster-token \S+`).ReplaceAllString(line, "") + " --initial-cluster-token mistyped"
	}
	return a.typeOn(h, a.withFileOf(h, line))
}

func (a *attempt) withFileOf(h *siteHost, line string) string {
	if file, ok := a.fileOf[h]; ok {
		return strings.ReplaceAll(line, a.intended.path, file.path)
	}
	return line
}

// switchOver starts the etcd of stopped hosts on their restored directories.
func (a *attempt) switchOver(hosts ...*siteHost) {
	for _, h := range hosts {
		if !a.keepsOld[h] {
			h.dataDir = restoredDir(h)
		}
		a.start(h)
	}
}

// judge compares the exit code of restore check with the oracle: at once, and after the cluster was used.
func (a *attempt) judge() {
	a.t.Helper()
	serving, fault := a.readMembers()
	a.t.Logf("the oracle: %v", fault)
	a.check(fault)

	// A quorum of members with different logs may end at any moment.
	if len(serving) < len(a.hosts) || fault != nil && len(a.keepsOld)%len(a.hosts) != 0 {
		return
	}

	h := pick(a.random, serving...)
	a.write(h, pick(a.random, 0, 5, 4*fileGap))
	if a.random.IntN(2) == 0 {
		a.write(h, 1)
		a.compact(h)
		a.isCompacted = true
	}
	if a.random.IntN(2) == 0 {
		h.etcd.Kill()
		a.start(h)
	}

	a.untilAllServe()
	a.check(fault)
	if fault == nil && !a.keepsRevisions() {
		a.untilWatcherHasAll(h)
	}
}

func (a *attempt) keepsRevisions() bool { return strings.Contains(a.flags, keepRevisions) }

// readMembers is the oracle. It waits until each member that can get a quorum serves or has exited. fault is nil if all members
// are one cluster with the keys of the intended file.
func (a *attempt) readMembers() (serving []*siteHost, fault error) {
	a.t.Helper()
	clusters := make(map[uint64]bool)

	for _, h := range a.hosts {
		wait.Until(a.t, h.name+" serves, or cannot serve", func(ctx context.Context) error {
			if !a.canServe(h) {
				fault = errors.Join(fault, fmt.Errorf("%s does not serve", h.name))
				return nil
			}

			keys, header, err := readMember(ctx, h.client)
			if err != nil {
				return err
			}
			serving = append(serving, h)
			clusters[header.ClusterId] = true
			if !maps.Equal(keys, a.intended.keys) {
				fault = errors.Join(fault, fmt.Errorf("%s has other data", h.name))
			}
			return nil
		})
	}

	if len(clusters) > 1 {
		fault = errors.Join(fault, errors.New("several clusters serve"))
	}
	return serving, fault
}

// canServe reports whether the etcd of h runs, and another one may have the same cluster id.
func (a *attempt) canServe(h *siteHost) bool {
	return !hasEnded(h.etcd) && slices.ContainsFunc(a.hosts, func(other *siteHost) bool {
		mayBeSame := a.clusterOf(other) == a.clusterOf(h) || a.clusterOf(other) == 0 || a.clusterOf(h) == 0
		return other != h && !hasEnded(other.etcd) && mayBeSame
	})
}

var originUnknown = regexp.MustCompile(`n/a +origin`)

// check runs restore check with the endpoints of all hosts or of one, and compares its exit code with the oracle's verdict.
func (a *attempt) check(fault error) {
	a.t.Helper()
	endpoints := pick(a.random, a.endpointsFlag(), "--endpoints="+a.anyHost().clientURL)
	stdout, stderr, code := e2etest.Etcdha(a.t, "restore", "check", a.intended.path, endpoints)
	a.t.Logf("restore check: exit %d\n%s%s", code, stdout, stderr)

	// A compaction can remove all traces of an older file, unless the restore has raised the revision. The check must say so.
	isAtLimit := a.isCompacted && a.keepsRevisions() && originUnknown.MatchString(stdout)
	if fault != nil && isAtLimit {
		return
	}

	if (code == 0) != (fault == nil) {
		a.t.Errorf("restore check ends with %d, and the oracle finds: %v", code, fault)
	}
	if len(a.keepsOld) == len(a.hosts) && a.leftOut == nil && !strings.Contains(stderr, "etcd does not use the restored directory") {
		a.t.Error("restore check does not name the old directory as the cause")
	}
}

// prepareWhileServing restores all hosts before it stops the cluster. The printed line saves the writes that the restore undoes.
func (a *attempt) prepareWhileServing() {
	acknowledged := a.read(a.hosts[0])

	// The members that run would take a cluster with their own ids for theirs.
	first := a.hosts[0]
	sameIDs := keepRevisions + " --initial-cluster-token " + oldToken
	expect.Contains(a.t, a.typeOrBeRefused(first, a.restoreLine(first, a.intended, restoredDir(first), sameIDs)), "the same ids has served")
	if a.flags == sameIDs {
		a.flags += " --restore-id new"
	}

	printed := a.restoreFirst()
	for _, h := range a.hosts[1:] {
		a.restoreOther(h, printed)
	}

	save := regexp.MustCompile(`etcdha snapshot save FILE.*`).FindString(printed)
	if save == "" {
		a.t.Fatalf("the restore does not advise saving the cluster that serves:\n%s", printed)
	}
	a.typeOn(a.hosts[0], save)
	saved := e2etest.KeysIn(a.t, filepath.Join(a.hosts[0].dir, "FILE"))
	if !slices.Equal(slices.Sorted(maps.Keys(saved)), slices.Sorted(maps.Keys(acknowledged))) {
		a.t.Errorf("the saved file has %d keys, and the cluster had %d", len(saved), len(acknowledged))
	}

	a.stopAll()
	a.switchOver(a.hosts...)
	a.judge()
}

// restoreSeparateClusters restores each host with etcdutl's defaults. All three get the same ids, and each is healthy.
func (a *attempt) restoreSeparateClusters() {
	a.stopAll()
	for _, h := range a.hosts {
		a.typeOn(h, e2etest.Tool("etcd37/etcdutl")+" snapshot restore "+a.intended.path+" --data-dir "+restoredDir(h)+
			" --bump-revision 1000000000 --mark-compacted")
	}
	a.switchOver(a.hosts...)
	a.untilAllServe()

	for _, h := range a.hosts {
		stdout, stderr, code := e2etest.Etcdha(a.t, "restore", "check", a.intended.path, "--endpoints="+h.clientURL)
		e2etest.ExpectExit(a.t, code, 10, stdout+stderr)
		expect.Contains(a.t, stdout, "FAIL  others")
	}
}

// restoreLastHostLate restores the last host while the others already serve the restored data.
func (a *attempt) restoreLastHostLate() {
	a.stopAll()
	printed := a.restoreFirst()
	a.restoreOther(a.hosts[1], printed)
	a.switchOver(a.hosts[:2]...)
	a.read(a.hosts[0])

	if out := a.restoreOther(a.hosts[2], printed); strings.Contains(out, "etcdha member replace") || strings.Contains(out, "--name m") {
		a.t.Errorf("the last host is told to replace its member, or to restore the others:\n%s", out)
	}
	a.switchOver(a.hosts[2])
	a.judge()
}

// loseOneAndRestoreIt restores a snapshot on a host that has lost its data, while the others serve.
func (a *attempt) loseOneAndRestoreIt(flags string) (lost *siteHost, printed string) {
	lost = a.hosts[2]
	lost.etcd.Kill()
	a.wipe(lost)
	a.write(a.hosts[0], 3)

	flags += pick(a.random, "", " "+a.endpointsFlag())
	return lost, a.typeOn(lost, a.restoreLine(lost, a.intended, lost.dataDir, flags))
}

// restoreBesideQuorum follows the lines that the restore of one member prints.
func (a *attempt) restoreBesideQuorum() {
	lost, printed := a.loseOneAndRestoreIt(a.flags)
	acknowledged := a.read(a.hosts[0])

	a.follow(lost, printed)
	a.checkNothingLost(acknowledged)
}

// startBesideQuorum ignores what the restore of one member prints, and starts that member with its old ids. After an election, it
// applies the whole raft log to the snapshot. The person then follows the lines of member status.
func (a *attempt) startBesideQuorum() {
	lost, _ := a.loseOneAndRestoreIt(keepRevisions + " --initial-cluster-token " + oldToken)
	a.stopAll()
	for _, h := range a.hosts[:2] {
		a.start(h)
	}
	acknowledged := a.read(a.hosts[0])
	a.start(lost)

	var status struct{ Findings []membership.Finding }
	wait.Until(a.t, "member status sees the difference", func(context.Context) error {
		stdout, _, _ := e2etest.Etcdha(a.t, "member", "status", "-w=json", a.endpointsFlag())
		e2etest.Unmarshal(a.t, stdout, &status)
		return wait.That(len(status.Findings) > 0 && status.Findings[0].Code == "histories-differ", "%s", stdout)
	})
	a.check(errors.New("only one member was restored"))

	a.follow(lost, status.Findings[0].Remedy.Text)
	a.checkNothingLost(acknowledged)
}

var commandInText = regexp.MustCompile(`(?m)(?:^ *|: )((?:mv|etcdha) .*)$`)

// follow does on a host what the commands in a text say. The site has no units, so it plays the commands of "etcdha host" itself.
func (a *attempt) follow(h *siteHost, text string) {
	a.t.Helper()
	a.t.Logf("following:\n%s", text)

	for _, match := range commandInText.FindAllStringSubmatch(text, -1) {
		switch line := match[1]; {
		case strings.HasPrefix(line, "etcdha host stop"):
			h.etcd.Kill()
		case strings.HasPrefix(line, "etcdha host set-aside"):
			a.wipe(h)
		case strings.HasPrefix(line, "etcdha restore"):
			a.t.Fatalf("a restore would undo the writes of the quorum: %s", line)
		case strings.Contains(line, "etcdha member replace"):
			a.replace(h, line)
		default:
			a.typeOn(h, line)
		}
	}
}

// replace runs a line that replaces the member of a host, and starts etcd when the line asks for that.
func (a *attempt) replace(h *siteHost, line string) {
	a.t.Helper()
	command := e2etest.StartProcess(a.t, a.shell(h, strings.Replace(line, "etcdha member", "exec etcdha member", 1)))
	wait.Until(a.t, "the command asks for etcd", command.Saying(`ETCD_INITIAL_CLUSTER_STATE="existing"`))
	a.start(h, "--initial-cluster-state=existing")
	command.UntilEnded()
}

func (a *attempt) checkNothingLost(acknowledged map[string]string) {
	a.t.Helper()
	for _, h := range a.hosts {
		if keys := a.read(h); !maps.Equal(keys, acknowledged) {
			a.t.Errorf("%s has %d keys, which are not the %d acknowledged ones", h.name, len(keys), len(acknowledged))
		}
	}
}
