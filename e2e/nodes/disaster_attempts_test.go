//go:build linux

package nodes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// attempts is a disaster after which people have tried things themselves, while clients kept writing.
type attempts struct {
	*disaster
	isKubernetes bool

	file     string         // a copy of the backup that all hosts can read
	saved    []acknowledged // the writes that the backup has
	usesFile bool           // the operator names the file, and no store
	accepted *node          // whose data the operator has accepted, or nil
	gaveUp   bool           // the operator has chosen a line that says that it loses the backup's writes
}

func newAttempts(s *site, seed uint64) *attempts {
	random := rand.New(rand.NewPCG(seed, 1))
	names := hostNames[:pick(random, 1, 2, 3, 3, 3, 3)]
	a := &attempts{disaster: beforeDisaster(s, random, names), file: "/share/backup.db", usesFile: random.IntN(2) == 0}
	a.isKubernetes = len(a.writes) > 3

	a.work() // without Kubernetes, only a lower revision shows a loss
	a.save(store)
	a.saved = slices.Clone(a.writes)
	a.members[0].must(fmt.Sprintf("rm -f %[1]s; etcdha snapshot get latest %[1]s --store=%s", a.file, store))
	a.work()

	common := pick(random, healthy, wiped, wiped, damaged, stopped)
	for _, n := range a.members {
		a.fates[n] = pick(random, common, common, pick(random, healthy, stopped, wiped, damaged))
		a.logf("%s is %s", n.name, a.fates[n])
	}
	a.strike()

	for range pick(random, 1, 1, 1, 2) {
		a.try()
		a.keepWriting()
	}

	a.at, a.hosts = a.node(laptop), slices.Clone(names)
	if random.IntN(3) == 0 {
		a.at = pick(random, a.members...)
	}
	if !a.usesFile {
		a.store = store
	}
	return a
}

// try does one thing on one, some or all hosts.
func (a *attempts) try() {
	hosts := slices.Clone(a.members)
	a.random.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	hosts = hosts[:pick(a.random, 1, 1+a.random.IntN(len(hosts)), len(hosts))]

	const empty, editUnit = "rm -rf /var/lib/etcd; ", "sed -i 's/--log-level=error/& %s/' " + etcdUnitFile
	restore := empty + "etcdutl snapshot restore " + a.file + " --data-dir=/var/lib/etcd"
	kind := pick(a.random, "old ids", "new ids", "right flags", "default flags", "force", "rename")

	atOnce(killEtcd, hosts...)
	for _, n := range hosts {
		a.logf("first attempt on %s: %s", n.name, kind)
		switch kind {
		case "old ids":
			n.write(etcdUnitFile, unitOf(n, "new", a.members...))
			n.must(empty)
		case "new ids":
			n.write(etcdUnitFile, unitOf(n, "new", n))
			n.must(empty + fmt.Sprintf(editUnit, "--initial-cluster-token=again"))
		case "right flags":
			n.must(fmt.Sprintf("%s --name=%s --initial-advertise-peer-urls=https://%s:2380 --initial-cluster=%s",
				restore, n.name, n.address, initialCluster(a.members)))
		case "default flags":
			n.must(restore)
		case "force":
			n.must(fmt.Sprintf(editUnit, forceFlag))
		case "rename":
			n.must("[ ! -e /var/lib/etcd/member ] || mv -T /var/lib/etcd/member $(mktemp -u /var/lib/etcd/member.bakXXX)")
		}
	}
	atOnce("systemctl daemon-reload; systemctl reset-failed etcd || true; systemctl start etcd", hosts...)
}

const forceFlag = "--force-new-cluster"

// keepWriting writes to each member that takes a write soon. Controllers of Kubernetes can write more than the backup has.
func (a *attempts) keepWriting() {
	count := 1
	if a.isKubernetes {
		count = pick(a.random, 1, 30)
	}
	left := slices.Clone(a.members)
	for began := time.Now(); len(left) > 0 && time.Since(began) < 6*time.Second; time.Sleep(300 * time.Millisecond) {
		left = slices.DeleteFunc(left, func(n *node) bool {
			return a.request(n, func(ctx context.Context, kv pb.KVClient) (err error) {
				for i := 0; i < count && err == nil; i++ {
					_, err = kv.Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, "/registry/configmaps/shop/", n.name, time.Now().UnixNano())})
				}
				return err
			}) == nil
		})
	}
}

// recover runs the command, and obeys its lines until it ends with 0.
func (a *attempts) recover() {
	line := ""
	for range 12 {
		if line == "" {
			line = a.line()
			if a.usesFile {
				line += " " + a.file
			}
		}
		done := a.at.run(line)
		a.logf("%s%s", done.stdout, done.stderr)
		if done.code == 0 {
			a.checkEnd(done)
			return
		}
		line = a.obey(line, done)
	}
	a.t.Fatal("the hints lead nowhere")
}

// doesNotStart matches the failure of a member whose log is from before a restore with its ids.
var doesNotStart = regexp.MustCompile(`FAIL +(w\d): start etcd with its data`)

// obey does what an error asks for, and returns the next line. "" is the first one.
func (a *attempts) obey(line string, r result) string {
	found := func(pattern string) string {
		match := regexp.MustCompile(pattern).FindStringSubmatch(r.stderr)
		if match == nil {
			return ""
		}
		return match[len(match)-1]
	}
	limited := func(printed string) string {
		return strings.ReplaceAll(printed, "etcdha recover", fmt.Sprintf("timeout %.0f etcdha recover --yes", recoveryLimit.Seconds()))
	}

	switch consent := found(` --lose-after \S+`); {
	case found("remove that setting") != "":
		for _, place := range regexp.MustCompile(`(w\d):(/\S+)`).FindAllStringSubmatch(r.stderr, -1) {
			a.node(place[1]).must("sed -i 's/ " + forceFlag + "//g' " + place[2] + "; systemctl daemon-reload")
		}
		return line
	case consent != "":
		return line + consent
	case found("to keep the data of one host") != "":
		fetch, rest, _ := strings.Cut(found(`(?s)on every host since:\s+([^\n]*)`), "etcdha recover")
		switch stopped, choice := found(`to keep the data of (w\d)`), a.random.IntN(3); {
		case choice == 0:
		case choice == 1 && stopped != "":
			a.gaveUp, a.at = true, a.node(stopped)
			fetch, rest, _ = strings.Cut(found(`run there:\s+(.*)`), "etcdha recover")
		default:
			a.gaveUp, a.at = true, a.anyThatServes()
			fetch, rest, _ = strings.Cut(found(`run on that host:\s+(.*)`), "etcdha recover")
		}
		a.at.must("rm -f kept.db backup.db; " + fetch + "true")
		return limited("etcdha recover" + rest)
	case found(`to keep the present data: (?:on w\d, )?etcdha snapshot`) != "" && a.random.IntN(3) == 0:
		a.gaveUp = true
		at := a.anyThatServes()
		if name := found(`present data: on (w\d)`); name != "" {
			at = a.node(name)
		}
		a.accepted = at
		at.must("etcdha snapshot save --store=" + store + "; etcdha snapshot accept --store=" + store +
			" $(ls -d " + store + "/*/*/snapshots/* | xargs -n 1 basename | sort | tail -n 1)")
		return line
	case found(`add: --at \S+`) != "":
		return line + found(`add:( --at \S+)`)
	case found(` --replace \w+`) != "":
		return line + found(` --replace \w+`)
	case found("add --cluster NAME/LINEAGE") != "" && a.accepted != nil: // the accepted one is listed last
		return line + " --cluster=" + found(`.* (default/\S+) \(newest`)
	case found("belong to two clusters") != "" && a.accepted != nil: // as recover-limits.md says
		for _, n := range a.members {
			if n != a.accepted {
				n.must("etcdha host set-aside")
			}
		}
		return line
	case doesNotStart.MatchString(r.stdout): // as recover-limits.md says
		a.node(doesNotStart.FindStringSubmatch(r.stdout)[1]).must("etcdha host set-aside")
		return line
	case found("this plan was not approved") != "" && hasChanged(r):
		return line
	}
	a.t.Fatalf("exit code %d, and no hint that helps", r.code)
	return ""
}

func (a *attempts) anyThatServes() *node {
	serving := slices.DeleteFunc(slices.Clone(a.members), func(n *node) bool { _, err := a.read(n); return err != nil })
	if len(serving) == 0 {
		a.t.Fatal("the hint needs a host that serves, and none does")
	}
	return pick(a.random, serving...)
}

// checkEnd requires that all hosts serve the same data, with each write of the backup unless the operator has given that up.
func (a *attempts) checkEnd(done result) {
	tables := hostTable.FindAllString(done.stdout, -1)
	if strings.Count(tables[len(tables)-1], " serves, ") != len(a.members) {
		a.t.Fatal("it has ended, and not all hosts serve")
	}

	served := make(map[string][]string)
	for _, n := range a.members {
		lost, _ := a.lostOn(n)
		if len(lost) > 0 && slices.Contains(a.saved, lost[0]) && !a.gaveUp {
			a.t.Errorf("%s lacks %+v, which the backup has", n.name, lost[0])
		}
		a.until(n.name+" serves", func() error {
			return a.request(n, func(ctx context.Context, kv pb.KVClient) error {
				all, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("/registry/"), RangeEnd: []byte("/registry0"), KeysOnly: true})
				if err == nil {
					data := fmt.Sprintf("cluster %x, %d keys: %v", all.Header.ClusterId, all.Count, all.Kvs)
					served[data] = append(served[data], n.name)
				}
				return err
			})
		})
	}
	if len(served) > 1 {
		a.t.Fatalf("the hosts serve different data: %v", served)
	}

	key := fmt.Sprint(writtenPrefix, "last")
	a.writes = []acknowledged{{key: key, revision: a.put(key, nil)}}
	for _, n := range a.members {
		if lost, _ := a.lostOn(n); len(lost) > 0 {
			a.t.Errorf("%s is not in the raft group of %s", n.name, a.members[0].name)
		}
	}
}
