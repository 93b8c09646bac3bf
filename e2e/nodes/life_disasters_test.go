//go:build linux

package nodes

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const (
	// longestLoss is the tutorial's 10 seconds, with a margin for a busy machine.
	longestLoss = 30 * time.Second
	// lineageSpan is more revisions than a life writes, and fewer than a restore skips.
	lineageSpan = 1_000_000
)

// fillDisk lets a member run out of space. recover has to name that, and to remove no member meanwhile.
func (l *life) fillDisk() {
	at, full := l.members[0], l.members[1]
	const ids = "etcdha member list | cut -d , -f 1"
	before := slices.Sorted(strings.FieldsSeq(at.must(ids)))

	// Without the space that etcd has reserved for its WAL, the next writes fail, also after each restart.
	full.must(`etcdha host stop etcd; mv /var/lib/etcd/member .; rm -f member/wal/*.tmp
mount -t tmpfs -o size=400m,mode=700 tmpfs /var/lib/etcd; cp -a --sparse=always member /var/lib/etcd; rm -r member
! cat /dev/zero >/var/lib/etcd/filler; mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests`)
	full.etcdHasEnded("no space left")

	l.notice()
	refusal := l.members[0].prints("etcdha recover --yes", 1, "0 B free", "/var/lib/etcd")
	at.lists(ids, before...)

	full.must("rm /var/lib/etcd/filler")
	l.recover("etcdha recover")
	if !strings.Contains(refusal, "data damaged") { // a failed start can cut off the WAL
		at.lists(ids, before...)
	}

	// A tmpfs would not outlast a reboot.
	full.must("etcdha host stop etcd; mv /var/lib/etcd/member .; umount /var/lib/etcd; mv member /var/lib/etcd; etcdha host start etcd")
}

// rollBack goes back to before a mass deletion, and may undo that.
func (l *life) rollBack() {
	at := l.members[0]
	const batch = " configmaps -n kube-public --request-timeout=20s -l batch"
	at.must(`for i in {1..20}; do
  echo '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "batch-'$i'", "labels": {"batch": "old"}}}'
done | kubectl apply --server-side --validate=false -n kube-public -f -`)
	kept := l.awaitCapture()
	moment := l.awaitMoment()
	gone := l.awaitWrite()
	at.must("kubectl delete" + batch)

	printed := l.recover(l.manual("recover.md", "Go back in time", "TIME", moment)[0])
	find(l.t, "batch-1|20 +[cC]onfig[mM]aps|[cC]onfig[mM]aps +20", printed)
	at.lists("kubectl get -o name"+batch+" | wc -l", "20")
	undone := l.giveUp(gone.revision - 1)
	uncertain := l.giveUp(kept.revision)
	if l.perhaps() {
		l.undone = append(l.undone, undone...)
		return
	}

	between := l.awaitWrite()
	l.recover(find(l.t, `To undo this:\s+next +(.*) --yes`, printed))
	at.lists("kubectl get -o name"+batch+" | wc -l", "0")
	l.undone = append(l.undone, l.giveUp(between.revision-lineageSpan/2)...)
	l.promised = slices.Concat(l.promised, uncertain, undone)
}

// awaitCapture returns a new write once the store has it. A time at which one daemon hands over to another means an earlier revision.
func (l *life) awaitCapture() write {
	w := l.awaitWrite()
	l.members[0].eventually(fmt.Sprintf("etcdha snapshot extract configmap/%s -n default --rev %d", w.name, w.revision))
	return w
}

// writeTarget lists the members in cluster.yaml, on the operator's host.
func (l *life) writeTarget() {
	target := "members:\n"
	for _, n := range l.members {
		target += fmt.Sprintf("- {name: %s, peerURLs: [\"https://%s:2380\"]}\n", n.name, n.address)
	}
	l.members[0].write("cluster.yaml", target)
}

// awaitMoment returns a time that is clearly after all earlier writes, and before all later ones.
func (l *life) awaitMoment() string {
	const margin = 3 * time.Second
	moment := time.Now().Add(margin)
	l.until("a moment has passed", func() error { return wait.That(time.Since(moment) > margin, "it is %v", moment) })
	return moment.UTC().Format(time.RFC3339)
}

// loseQuorum destroys the data of all members but one, or their whole hosts.
func (l *life) loseQuorum() {
	count, lost := len(l.members), l.members[1:]
	disaster := time.Now()
	if l.perhaps() {
		l.cutPower(lost, lost...)
	} else {
		l.destroy(lost)
		l.members = l.members[:1]
	}
	l.notice()
	printed := l.recover("etcdha recover")
	l.acceptLoss(printed, disaster)
	if len(l.members) == count {
		return
	}

	// Until Kubernetes has forgotten the apiservers of the lost hosts, the line is refused with the advice to wait.
	l.members[0].lists(apiserverAddresses, l.members[0].address)

	advised := find(l.t, `(?m)^next +(etcdha member add .*)`, printed)
	line := regexp.MustCompile(`HOST\d*`).ReplaceAllStringFunc(advised, func(string) string {
		n := l.newHost()
		l.members = append(l.members, n)
		return n.name
	})
	l.members[0].types(line)
	expect.Equal(l.t, "members", len(l.members), count)
}

// loseAllData destroys the data of every member. The hosts keep everything else.
func (l *life) loseAllData() {
	disaster := time.Now()
	l.cutPower(l.members, l.members...)
	l.acceptLoss(l.recover("etcdha recover"), disaster)
}

// loseAll destroys every node. The operator has new hosts, the recovery key, the URL and the credentials.
func (l *life) loseAll() {
	disaster := time.Now()
	l.destroy(l.members)
	for i := range l.members {
		l.members[i] = l.newHost()
	}
	l.writeTarget()
	at := l.members[0]
	at.write(recoveryKey, l.outside.read(l.safe[len(l.safe)-1]))
	block := l.manual("recover.md", "New hosts", "s3://backups/etcd", "'"+l.store+"'", "key.txt", recoveryKey)[0]
	l.acceptLoss(l.recover(l.credentials()+find(l.t, "(etcdha recover .*) &&", block)), disaster)
	at.must("rm " + recoveryKey)
}

func (l *life) destroy(nodes []*node) {
	for _, n := range nodes {
		n.powerOff()
	}
	for _, n := range nodes {
		n.destroy()
	}
}

// recover runs a block that ends with etcdha recover, gives the consent that it asks for, and runs the lines that it ends with.
func (l *life) recover(block string) string {
	l.t.Helper()
	at, line := l.members[0], strings.TrimSpace(block)+" --yes"
	r := at.run(line)
	if consent := regexp.MustCompile(`( --(gone|lose-after) \S+)+`).FindString(r.stderr); r.code == 11 && consent != "" {
		r = at.run(line + consent)
	}
	expect.NoError(l.t, r.err())
	l.logf("%s%s", r.stdout, r.stderr)
	exports := regexp.MustCompile(`(?m)^export .*\n`).FindString(block)
	for _, next := range regexp.MustCompile(`(?m)^next +(.*)`).FindAllStringSubmatch(r.stdout, -1) {
		isOptional := strings.HasPrefix(next[1], "etcdha recover") // it is for a host that returns, or undoes a rollback
		if !isOptional && !strings.Contains(next[1], " HOST") {
			at.types(exports + next[1])
		}
	}
	return r.stdout
}

// acceptLoss gives up the writes that recover has declared lost. They have to be from the last seconds before the disaster.
func (l *life) acceptLoss(printed string, disaster time.Time) {
	declared := regexp.MustCompile(`Writes (?:after|up to) .*?revision (\d+)`).FindStringSubmatch(printed)
	if declared == nil {
		return
	}
	revision, err := strconv.ParseInt(declared[1], 10, 64)
	expect.NoError(l.t, err)
	if lost := l.giveUp(revision); len(lost) > 0 && disaster.Sub(lost[0].at) > longestLoss {
		l.t.Fatalf("the writes of %v are lost", disaster.Sub(lost[0].at))
	}
}

// giveUp takes the writes after a revision, up to the next restore, out of the promised ones.
func (l *life) giveUp(after int64) (lost []write) {
	l.collectWrites()
	var kept []write
	for _, w := range l.promised {
		if w.revision > after && w.revision < after+lineageSpan {
			lost = append(lost, w)
		} else {
			kept = append(kept, w)
		}
	}
	l.promised = kept
	return lost
}
