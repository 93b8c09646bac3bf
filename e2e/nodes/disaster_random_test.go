//go:build linux

package nodes

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

var (
	disasters     = flag.Int("disasters", 8, "how many random disasters to play, each once untouched and once after first attempts")
	firstDisaster = flag.Int("first-disaster", 10, "the seed of the first one; 10 to 17 have every fate except foreign")
	onlyAttempts  = flag.Bool("only-attempts", false, "play each disaster only after first attempts")
	disasterSites = flag.Int("sites", 1, "how many to play at a time")
)

// Random disasters hit clusters of one to five members, and an operator does only what recover says. An oracle knows the truth.
// make test-chaos plays further seeds.
func TestRandomDisasters(t *testing.T) {
	t.Parallel()
	var played atomic.Int64
	var sites sync.WaitGroup

	for i := range *disasterSites {
		sites.Go(func() {
			t.Run(fmt.Sprint("site", i), func(t *testing.T) {
				s := newSite(t)
				s.clean(laptop)
				s.install(s.otherCA, stranger).withKubernetes().save(foreignStore)
				for n := int(played.Add(1)); n <= *disasters; n = int(played.Add(1)) {
					seed := uint64(*firstDisaster + n - 1)
					if !*onlyAttempts {
						t.Run(fmt.Sprint(seed), func(t *testing.T) { newDisaster(s.in(t), seed).recover() })
					}
					t.Run(fmt.Sprint(seed, "-attempts"), func(t *testing.T) { newAttempts(s.in(t), seed).recover() })
				}
			})
		})
	}

	sites.Wait()
}

const (
	laptop   = "cp1" // a host without etcd
	stranger = "w9"  // the only member of another cluster
)

// A fate is what a disaster does to a host.
type fate string

const (
	healthy  fate = "healthy"
	off      fate = "off"
	rebooted fate = "rebooted"
	stopped  fate = "stopped"
	wiped    fate = "wiped"
	damaged  fate = "damaged"
	cutOff   fate = "cut off"
	refusing fate = "refusing ssh"
	foreign  fate = "of another cluster"
)

// A disaster is a cluster, what has hit it, and what the operator types.
type disaster struct {
	*installation
	random *rand.Rand
	fates  map[*node]fate
	at     *node    // where the operator types
	hosts  []string // for --hosts
	store  string
	flags  string // that hints have given

	fellBehind time.Time // when a member stopped receiving writes; zero: none did
	emptyVoter bool      // a wiped member votes under its old id

	untouched map[*node]string // processes of etcd that have to go on
	printed   string           // by all calls but dry runs
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

var hostNames = []string{"w1", "w2", "w3", "w4", "w5"}

// beforeDisaster returns a cluster that has taken writes, and has a backup.
func beforeDisaster(s *site, random *rand.Rand, names []string) *disaster {
	expect.NoError(s.t, os.RemoveAll(filepath.Join(s.lab.Share(), "store")))
	d := &disaster{installation: s.install(s.ca, names...), random: random, fates: make(map[*node]fate), untouched: make(map[*node]string)}
	s.t.Cleanup(d.end)
	if random.IntN(4) > 0 {
		d.withKubernetes()
	}
	d.work()
	d.save(store)
	return d
}

func newDisaster(s *site, seed uint64) *disaster {
	random := rand.New(rand.NewPCG(seed, 0))
	names := hostNames[:pick(random, 1, 1, 2, 3, 3, 3, 3, 4, 5)]
	d := beforeDisaster(s, random, names)
	if isOld := random.IntN(3) > 0; isOld {
		d.work()
	}

	common := pick(random, healthy, healthy, wiped, wiped, damaged, stopped) // hosts often fail alike
	for _, n := range d.members {
		d.fates[n] = pick(random, common, pick(random, healthy, off, rebooted, stopped, wiped, damaged, cutOff, refusing, foreign))
		d.logf("%s is %s", n.name, d.fates[n])
	}
	d.strike()

	d.store, d.at, d.hosts = pick(random, store, store, store, store, foreignStore, ""), d.node(laptop), slices.Clone(names)
	if own := d.with(healthy, rebooted, stopped, wiped, damaged); len(own) > 0 && random.IntN(2) == 0 {
		d.at, d.hosts = pick(random, own...), nil
	} else if random.IntN(6) == 0 {
		d.hosts = append(d.hosts, stranger)
	}
	return d
}

func (d *disaster) with(fates ...fate) []*node {
	return slices.DeleteFunc(slices.Clone(d.members), func(n *node) bool { return !slices.Contains(fates, d.fates[n]) })
}

func (d *disaster) isMajority(fates ...fate) bool { return 2*len(d.with(fates...)) > len(d.members) }

const killEtcd = "systemctl kill --signal=KILL etcd || true; systemctl stop etcd"

// strike ends the victims before it changes their disks, and then lets them start.
func (d *disaster) strike() {
	victims := d.with(off, rebooted, stopped, wiped, damaged, foreign)
	if last := d.members[len(d.members)-1]; len(d.members) > 2 && slices.Contains(victims, last) { // it falls behind
		last.must(killEtcd)
		d.fellBehind = time.Now()
		d.work()
	}

	atOnce(killEtcd, victims...)
	for _, n := range d.members {
		switch d.fates[n] {
		case off, rebooted:
			n.powerOff()
		case wiped: // it bootstraps with the others, or alone as the first node of kubeadm does, or is guarded
			unit := pick(d.random, unitOf(n, "new", d.members...), unitOf(n, "new", n), unitOf(n, "existing", n))
			d.emptyVoter = d.emptyVoter || unit == unitOf(n, "new", d.members...)
			n.write(etcdUnitFile, unit)
			n.must("rm -r /var/lib/etcd; systemctl daemon-reload")
		case damaged:
			n.must("cd /var/lib/etcd/member; " + pick(d.random, damages...))
		case cutOff:
			n.must("for chain in 'INPUT -i eth0 ! -s' 'OUTPUT -o eth0 ! -d'; do iptables " +
				"-A $chain 192.0.2.254 -p tcp -m multiport --ports 2379,2380 -j DROP; done")
		case refusing:
			n.must("systemctl stop ssh")
		case foreign:
			d.install(d.otherCA, n.name).withKubernetes()
		case healthy, stopped:
		}
	}

	for _, n := range d.with(rebooted) {
		n.powerOn()
	}
	atOnce("systemctl start etcd", d.with(wiped, damaged)...)
	d.noteUntouched()
}

// damages are done in the directory member. etcd does not start after any of them.
var damages = []string{
	"dd if=/dev/zero of=snap/db bs=4k count=2 conv=notrunc",
	"dd if=/dev/zero of=snap/db bs=4k seek=2 count=40 conv=notrunc",
	"printf flipped | dd of=$(ls wal/*.wal) bs=1 seek=4000 conv=notrunc",
	"echo text >snap/db; printf flipped | dd of=$(ls wal/*.wal) bs=1 seek=4000 conv=notrunc",
}

// end stops the cluster, so that it cannot meet the next one.
func (d *disaster) end() {
	for _, n := range d.members {
		if !n.host.IsOn() {
			continue
		}
		log, _ := n.host.Output(context.Background(),
			killEtcd+"; journalctl -u etcd -n 8 -o cat | cut -c -300; rm -rf /var/lib/etcd* "+etcdUnitFile)
		if d.t.Failed() {
			d.logf("log of %s:\n%s", n.name, log)
		}
	}
}
