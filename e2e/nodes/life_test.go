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
)

var (
	lives       = flag.Int("lives", 1, "how many random lives to play, all at once")
	firstLife   = flag.Uint64("first-life", 374, "the seed of the first one")
	lifeScript  = flag.String("life-script", "", "play these events in place of random ones, such as partition,rollback")
	losesActive = flag.Bool("lose-active", false, "each node that dies has the active daemon")
	lifeEvents  = flag.Int("life-events", 2, "how many events each life has; 0 plays one of each kind")
)

// A cluster is set up by the tutorial, and goes through the events of a year in random order, while a client writes. Its operator types
// each line with sudo into a new shell, and takes it from the manual or from etcdha. After each event, the cluster has to be protected
// as on the first day. make test-nodes plays every kind of event, and make test-chaos further seeds.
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
					l.random.Shuffle(len(l.members), func(i, j int) { l.members[i], l.members[j] = l.members[j], l.members[i] })
					e.play(l)
					l.isProtected()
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
	name string
	play func(*life)
}

// drawEvents shuffles all kinds of events, again and again.
func drawEvents(seed uint64, count int) (drawn []event) {
	kinds := []event{
		{"a node is added", planned((*life).addNode)},
		{"a node is removed", planned((*life).removeNode)},
		{"a node is replaced", (*life).replaceNode},
		{"reboot", (*life).reboot},
		{"upgrade", (*life).upgrade},
		{"renewed certificates", planned((*life).renewCertificates)},
		{"new credentials", (*life).changeCredentials},
		{"a new key", (*life).changeKey},
		{"a full disk", (*life).fillDisk},
		{"rollback", (*life).rollBack},
		{"lost quorum", (*life).loseQuorum},
		{"total loss", (*life).loseAll},
		{"partition", (*life).partition},
		{"reverted VMs", (*life).revertVMs},
		{"new addresses", (*life).renumber},
		{"a dropped login", (*life).dropLogin},
		{"a changed setting", planned((*life).changeSetting)},
		{"a renewal for etcd", planned((*life).renewEtcd)},
		{"a node dies", (*life).nodeDies},
		{"a node returns", (*life).nodeReturns},
	}
	if *lifeScript != "" {
		for name := range strings.SplitSeq(*lifeScript, ",") {
			drawn = append(drawn, kinds[slices.IndexFunc(kinds, func(e event) bool { return strings.Contains(e.name, name) })])
		}
		return drawn
	}
	count = cmp.Or(count, len(kinds))
	for random := rand.New(rand.NewPCG(seed, 0)); len(drawn) < count; {
		for _, i := range random.Perm(len(kinds)) {
			drawn = append(drawn, kinds[i])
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
