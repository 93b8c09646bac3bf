//go:build linux

package nodes

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// deadNodeLimit is the time within which the manual promises an alert.
const deadNodeLimit = 90 * time.Second

// upgradePlan fails while the Node of a lost host exists.
const upgradePlan = "kubeadm upgrade plan $(kubeadm version -o short)" + ignoredInUpgrade

func (l *life) alertsSince(began time.Time) []notify.Event {
	return slices.DeleteFunc(l.alerts(), func(e notify.Event) bool {
		return e.Time.Before(began) || e.Kind == notify.Recovery || e.Kind == notify.Notice
	})
}

func (l *life) changeSetting() {
	l.members[0].types(fmt.Sprint(restartAll, " --set quota-backend-bytes=", 3<<30+l.random.IntN(1<<30)))
}

func (l *life) renewEtcd() { l.members[0].types(restartAll + " --renew-certificates") }

// loseNode cuts the power of a node, in half of all cases that of the active daemon. The operator replaces it by the line of the alert,
// or by that of etcdha status.
func (l *life) loseNode() *node {
	isActive := func(n *node) bool {
		return strings.Contains(n.must(metrics), `etcdha_cluster_active{cluster="default"} 1`)
	}
	if i, last := slices.IndexFunc(l.members, isActive), len(l.members)-1; l.perhaps() || *losesActive {
		l.members[i], l.members[last] = l.members[last], l.members[i]
	}

	successor, n, began := l.newHost(), l.takeMember(), time.Now()
	wasActive := isActive(n)
	n.powerOff()
	alert := l.awaitAlert(n.name + " is lost for good")

	took := alert.Time.Sub(began)
	l.logf("RESULT: the alert came after %.0f s; the node had the active daemon: %t", took.Seconds(), wasActive)
	if took > deadNodeLimit {
		l.t.Errorf("the death of %s was reported after %v", n.name, took)
	}

	advice := alert.Hint.Text
	if l.perhaps() {
		advice = l.members[0].run("etcdha status").stdout
	}
	line := find(l.t, `etcdha member (?:replace|remove) .*`, advice)
	l.members[0].types(strings.Replace(line, " HOST ", " "+successor.name+" ", 1))
	if isReplaced := strings.Contains(line, " HOST "); isReplaced {
		shown := l.manual(nodesPage, "Replace a lost node", "cp3", n.name, "cp4", "HOST")[0]
		if arguments := strings.TrimPrefix(strings.TrimSpace(shown), "etcdha member replace"); !strings.Contains(line, arguments) {
			l.t.Errorf("etcdha advises %q, but the manual shows %q", line, shown)
		}
		l.members = append(l.members, successor)
	} else {
		successor.destroy()
	}
	return n
}

func (l *life) nodeDies() {
	l.loseNode().destroy()
	l.members[0].eventually(upgradePlan)
}

// awaitSavedMembers waits until each daemon has saved the cluster as it is now. That can take a minute after a restore.
func (l *life) awaitSavedMembers() {
	wanted := []string{find(l.t, `"cluster_id":(\d+)`, l.members[0].eventually("etcdha member list -w json"))}
	for _, n := range l.members {
		wanted = append(wanted, "//"+n.address+":")
	}
	for _, n := range l.members {
		n.eventually("for text in " + strings.Join(wanted, " ") + "; do grep -qF $text /var/lib/etcdha/members-*.json; done")
	}
}

// nodeReturns switches a replaced node on again. It says once that it has left, and its line leaves nothing behind.
func (l *life) nodeReturns() {
	l.awaitSavedMembers()
	n := l.loseNode()
	l.isProtected()

	began := time.Now()
	n.powerOn()
	ofNode := func() []notify.Event {
		return slices.DeleteFunc(l.alerts(), func(e notify.Event) bool { return e.Time.Before(began) || !strings.HasPrefix(e.Instance, n.name) })
	}
	l.until("the node says that it has left", func() error { return wait.That(len(ofNode()) > 0, "it has sent nothing") })
	const longestDelay = 100 * time.Second // of an alert about etcd
	l.until("a false alert has had its time", func() error { return wait.That(time.Since(began) > longestDelay, "not yet") })

	line := find(l.t, `etcdha member remove .*`, ofNode()[0].Hint.Text)
	for _, asked := range []string{"etcdha recover --yes", "etcdha status", "etcdha member status"} {
		r := n.run(asked)
		l.logf("%s%s", r.stdout, r.stderr)
		if printed := r.stdout + r.stderr; !strings.Contains(printed, line) || strings.Contains(printed, "member join") {
			l.t.Errorf("%s does not advise only %q", asked, line)
		}
	}
	n.prints("etcdha member join --endpoints="+clientURLs(l.members[0]), 11, " "+n.address+" --ssh --control-plane")

	l.members[0].types(line)
	if sent, alerts := ofNode(), l.alertsSince(began); len(sent) != 1 || len(alerts) > 0 {
		l.t.Errorf("want one notice and no alert, got %+v and %+v", sent, alerts)
	}

	n.hasRetired()
	l.retired = append(l.retired, n)
	l.members[0].eventually(upgradePlan)
}
