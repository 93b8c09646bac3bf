//go:build linux

package nodes

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	lives       = flag.Int("lives", 1, "how many random lives to play, all at once")
	firstLife   = flag.Uint64("first-life", 374, "the seed of the first one")
	lifeScript  = flag.String("life-script", "", "play these events in place of random ones, such as partition,rollback+total loss")
	losesActive = flag.Bool("lose-active", false, "each node that dies has the active daemon")
	lifeEvents  = flag.Int("life-events", 2, "how many events each life has; 0 plays one of each kind")
	lifeSequels = flag.Float64("life-sequels", 0.3, "the probability that a disaster follows an event at once")
)

// A cluster is set up by the tutorial, and goes through the events of a year in random order, while a client writes. Its operator types
// each line with sudo into a new shell, and takes it from the manual or from etcdha. A disaster can follow each event at once.
// Afterwards, the cluster has to be protected as on the first day. make test-nodes plays every kind of event, and
// make test-chaos further seeds.
func TestRandomLives(t *testing.T) {
	t.Parallel()
	var all sync.WaitGroup
	for i := range uint64(*lives) {
		seed := *firstLife + i
		all.Go(func() {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				l := newLife(t, seed)
				l.isProtected()
				for i, e := range drawEvents(seed, *lifeEvents) {
					l.logf("event %d begins: %s", i+1, e.name)
					l.play(e)
					l.logf("event %d has passed: %s", i+1, e.name)
				}
				l.canUpgrade(l.members...)
			})
		})
	}
	all.Wait()
}

// A life is a cluster with the tutorial's installation.
type life struct {
	*cluster
	random  *rand.Rand
	members []*node // the nodes of the control plane; the operator works on the first
	retired []*node // they have left in this event, and are still on
	outside *node   // has the store, the webhook and the safe

	store, secret string   // the URL, and today's secret key
	safe          []string // the files of the recovery keys, the newest last
	firstDay      string   // the revision of the tutorial's ConfigMap
	ca            string   // the first day's key of the CA

	writer   *writer
	promised []write // acknowledged, and not declared lost
	undone   []write // removed by a rollback
}

func newLife(t *testing.T, seed uint64) *life {
	c := newCluster(t, 3)
	l := &life{cluster: c, random: rand.New(rand.NewPCG(seed, 1)), members: slices.Clone(c.nodes), secret: siteWriterSecret}
	for _, n := range l.members {
		n.installPatches()
		n.allowOnlySudo()
	}
	l.outside = c.boot("w1")
	l.store = startSiteStore(l.outside)
	t.Cleanup(l.logAlerts)
	l.ca = l.members[0].read(caKey)
	l.writer = c.startWriter(l.members[0])
	l.followTutorial()
	return l
}

type event struct {
	name      string
	play      func(*life)
	isPlanned bool   // it must send no alert
	sequel    *event // a disaster that follows at once, or nil
}

// play plays an event, and its sequel if it has one.
func (l *life) play(e event) {
	l.random.Shuffle(len(l.members), func(i, j int) { l.members[i], l.members[j] = l.members[j], l.members[i] })
	began := time.Now()
	e.play(l)

	if e.sequel == nil {
		l.isProtected()
		l.destroyRetired()
	}
	if e.isPlanned {
		for _, alert := range l.alertsSince(began) {
			l.t.Errorf("planned work has raised an alert on %s: %s (%s)", alert.Instance, alert.Text, alert.Hint)
		}
	}

	if e.sequel != nil {
		l.logf("a disaster follows: %s", e.sequel.name)
		l.play(*e.sequel)
	}
}

var eventKinds = []event{
	{name: "a node is added", play: (*life).addNode, isPlanned: true},
	{name: "a node is removed", play: (*life).removeNode, isPlanned: true},
	{name: "a node is replaced", play: (*life).replaceNode},
	{name: "reboot", play: (*life).reboot},
	{name: "upgrade", play: (*life).upgrade},
	{name: "renewed certificates", play: (*life).renewCertificates, isPlanned: true},
	{name: "new credentials", play: (*life).changeCredentials},
	{name: "a new key", play: (*life).changeKey},
	{name: "a full disk", play: (*life).fillDisk},
	{name: "rollback", play: (*life).rollBack},
	{name: "lost quorum", play: (*life).loseQuorum},
	{name: "total loss", play: (*life).loseAll},
	{name: "partition", play: (*life).partition},
	{name: "reverted VMs", play: (*life).revertVMs},
	{name: "new addresses", play: (*life).renumber},
	{name: "a dropped login", play: (*life).dropLogin},
	{name: "a changed setting", play: (*life).changeSetting, isPlanned: true},
	{name: "a renewal for etcd", play: (*life).renewEtcd, isPlanned: true},
	{name: "a node dies", play: (*life).nodeDies},
	{name: "a node returns", play: (*life).nodeReturns},
	{name: "a replacement by one line", play: (*life).replaceByOneLine, isPlanned: true},
	{name: "lost data", play: (*life).loseAllData},
}

// eventCalled returns the first kind whose name has some words. A sequel can follow after a plus sign.
func eventCalled(words string) *event {
	words, sequel, hasSequel := strings.Cut(words, "+")
	e := eventKinds[slices.IndexFunc(eventKinds, func(e event) bool { return strings.Contains(e.name, words) })]
	if hasSequel {
		e.sequel = eventCalled(sequel)
	}
	return &e
}

// drawEvents shuffles all kinds of events, again and again.
func drawEvents(seed uint64, count int) (drawn []event) {
	if *lifeScript != "" {
		for words := range strings.SplitSeq(*lifeScript, ",") {
			drawn = append(drawn, *eventCalled(words))
		}
		return drawn
	}

	disasters := []string{"lost data", "lost quorum", "total loss"}
	count = cmp.Or(count, len(eventKinds))
	for random := rand.New(rand.NewPCG(seed, 0)); len(drawn) < count; {
		for _, i := range random.Perm(len(eventKinds)) {
			e := eventKinds[i]
			if random.Float64() < *lifeSequels {
				e.sequel = eventCalled(disasters[random.IntN(len(disasters))])
			}
			drawn = append(drawn, e)
		}
	}
	return drawn[:count]
}

func (l *life) perhaps() bool { return l.random.IntN(2) == 0 }

// newHost boots a host with the package. It may have the name and the address of an earlier one.
func (l *life) newHost() *node {
	for {
		if n := l.node(fmt.Sprint("cp", 1+l.random.IntN(7))); !n.host.IsOn() {
			n.powerOn()
			n.write("/etc/hosts", l.outside.read("/etc/hosts"))
			n.allowOnlySudo()
			n.installPackage()
			return n
		}
	}
}

// takeMember returns a node on which the operator does not work, and no longer counts it as a member.
func (l *life) takeMember() *node {
	n := l.members[len(l.members)-1]
	l.members = l.members[:len(l.members)-1]
	return n
}

// manual returns the blocks under a heading, with today's store, credentials and hosts. Further pairs are replaced first.
func (l *life) manual(page, heading string, pairs ...string) []string {
	l.t.Helper()
	filled := strings.NewReplacer(append(pairs,
		"=KEY", "="+siteWriter, "=SECRET", "="+l.secret, "s3://BUCKET/etcd?region=REGION", l.store,
		"cp2,cp3", strings.Join(namesOf(l.members[1:]), ","),
	)...)
	all := blocks(l.t, page, heading)
	for i := range all {
		all[i] = filled.Replace(all[i])
	}
	return all
}

// credentials returns the line that gives a shell today's access to the store.
func (l *life) credentials() string {
	return "export AWS_ACCESS_KEY_ID=" + siteWriter + " AWS_SECRET_ACCESS_KEY=" + l.secret + "\n"
}

// types runs blocks that have to succeed, each in a new shell. It returns what they have printed.
func (n *node) types(blocks ...string) (printed string) {
	n.t.Helper()
	for _, block := range blocks {
		printed += n.prints(block, 0)
	}
	return printed
}

func namesOf(nodes []*node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.name)
	}
	return slices.Sorted(slices.Values(names))
}
