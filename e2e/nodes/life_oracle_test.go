//go:build linux

package nodes

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const (
	caKey   = "/etc/kubernetes/pki/ca.key"
	metrics = "curl -skf --max-time 10 https://127.0.0.1:2391/metrics"

	// markedNodes lists the Nodes that have both the label and the taint of the control plane.
	markedNodes = "kubectl get --request-timeout=10s nodes -l node-role.kubernetes.io/control-plane " +
		"-o custom-columns=:metadata.name,:spec.taints | grep control-plane | cut -d ' ' -f 1"
)

// isProtected waits until the cluster is as well off as on its first day.
func (l *life) isProtected() {
	l.t.Helper()
	l.awaitWrite()
	at := l.members[0]
	for _, n := range l.members { // a second cluster would have other members
		n.lists(memberNames, namesOf(l.members)...)
	}
	at.lists("kubectl get --request-timeout=10s nodes -o name | cut -d / -f 2", namesOf(l.members)...)
	at.lists(markedNodes, namesOf(l.members)...)
	for _, n := range l.members {
		expect.NoError(l.t, l.hasPromised(n.eventually("kubectl --server=https://"+n.address+":6443 --request-timeout=30s get configmaps")))
	}
	l.until("one daemon works, all say safe, and no alert is open", func() error {
		open := l.openAlerts()
		return errors.Join(l.checkDaemons(), wait.That(len(open) == 0, "open alerts: %+v", open))
	})
	at.eventually("etcdha status")
	l.restoresFromTheSafe()
}

// awaitWrite waits for a write that is acknowledged from now on, and returns it.
func (l *life) awaitWrite() write {
	l.collectWrites()
	l.until("the client writes", func() error { return wait.That(l.collectWrites() > 0, "no write was acknowledged") })
	return l.promised[len(l.promised)-1]
}

func (l *life) collectWrites() int {
	recent := l.writer.take()
	l.promised = append(l.promised, recent...)
	return len(recent)
}

// hasPromised compares a list of ConfigMaps with what the client was told.
func (l *life) hasPromised(list string) error {
	listed := make(map[string]bool)
	for _, name := range regexp.MustCompile(`written-\d+`).FindAllString(list, -1) {
		listed[name] = true
	}
	if i := slices.IndexFunc(l.promised, func(w write) bool { return !listed[w.name] }); i >= 0 {
		return fmt.Errorf("acknowledged write %d of %d is missing: %v", i+1, len(l.promised), l.promised[i])
	}
	if i := slices.IndexFunc(l.undone, func(w write) bool { return listed[w.name] }); i >= 0 {
		return fmt.Errorf("a write that was rolled back is there: %v", l.undone[i])
	}
	return nil
}

func (l *life) checkDaemons() error {
	var active []string
	for _, n := range l.members {
		page, err := n.host.Output(l.t.Context(), "systemctl is-enabled etcdha && "+metrics)
		if err != nil {
			return err
		}
		if !strings.Contains(page, `etcdha_cluster_verdict{cluster="default",level="safe"} 1`) {
			return fmt.Errorf("the daemon of %s does not say safe", n.name)
		}
		if strings.Contains(page, `etcdha_cluster_active{cluster="default"} 1`) {
			active = append(active, n.name)
		}
	}
	return wait.That(len(active) == 1, "the active daemons are %v", active)
}

// restoresFromTheSafe uses only what a total loss leaves. The newest key has to give every write and the CA.
// The first key has to give the first day.
func (l *life) restoresFromTheSafe() {
	l.t.Helper()
	shell := l.credentials() + "set -e; export ETCDHA_STORE='" + l.store + "'\n"
	key := " --identity " + l.safe[len(l.safe)-1]
	l.until("the recovery key restores every write", func() error {
		r := l.outside.run(shell + "rm -rf data /etc/kubernetes; etcdha restore now --data-dir data" + key + `
etcd --data-dir data --log-level error & trap 'kill $!; wait' EXIT
etcdctl get --dial-timeout 30s --command-timeout 30s --prefix --keys-only /registry/configmaps/default/`)
		return errors.Join(r.err(), l.hasPromised(r.stdout))
	})
	if ca := l.outside.must(shell + "etcdha restore files latest --apply" + key + " >&2; cat " + caKey); ca != l.ca {
		l.t.Fatal("the newest backup has another CA than the first day")
	}
	extract := "etcdha snapshot extract configmap/greeting -n default --rev " + l.firstDay + " --identity " + l.safe[0]
	find(l.t, "text: hello", l.outside.must(shell+extract))
}

// startWebhook returns the URL of a server that appends the body of each request to the file events.
func startWebhook(n *node) string {
	n.must("touch events; " + blocks(n.t, "lab.md", "Get a bucket, a webhook or an image")[0])
	return "http://" + n.address + ":7071/"
}

// alerts returns all that the webhook has received.
func (l *life) alerts() (all []notify.Event) {
	text, _ := os.ReadFile(l.outside.disk("/root/events")) // the tutorial checks that the webhook works
	for line := range strings.Lines(string(text)) {
		var e notify.Event
		if json.Unmarshal([]byte(line), &e) == nil { // the last line may be incomplete
			all = append(all, e)
		}
	}
	return all
}

// openAlerts returns the failures and emergencies that have had no recovery.
func (l *life) openAlerts() (open []notify.Event) {
	for _, e := range l.alerts() {
		switch {
		case e.Kind == notify.Recovery:
			open = slices.DeleteFunc(open, func(o notify.Event) bool { return alertKey(o) == alertKey(e) })
		case e.Kind != notify.Notice && e.Subject != notify.Test:
			open = append(open, e)
		}
	}
	return open
}

// alertKey is the same for an alert and its end.
func alertKey(e notify.Event) string {
	if slices.Contains([]notify.Subject{notify.Member, notify.Election, notify.Danger}, e.Subject) {
		return string(e.Subject) + " " + e.Instance
	}
	return string(e.Subject) + " " + e.Job
}

// notice lets the operator learn of a mishap: at once, or by an alert.
func (l *life) notice() {
	if l.perhaps() {
		l.until("an alert arrives", func() error { return wait.That(len(l.openAlerts()) > 0, "none is open") })
		l.logInTo(l.openAlerts()[0])
	}
}

// logInTo lets the operator work on the host that has sent an alert.
func (l *life) logInTo(e notify.Event) {
	if i := slices.IndexFunc(l.members, func(n *node) bool { return strings.HasPrefix(e.Instance, n.name) }); i >= 0 {
		l.members[0], l.members[i] = l.members[i], l.members[0]
	}
}

// awaitAlert returns an open alert that has a text, and logs in to its host.
func (l *life) awaitAlert(text string) (found notify.Event) {
	l.until("an alert says "+text, func() error {
		for _, found = range l.openAlerts() {
			if strings.Contains(found.Text+found.Hint.Text, text) {
				return nil
			}
		}
		return errors.New("none does")
	})
	l.logInTo(found)
	return found
}

// noAlertAdvisesRecover checks the alerts since a time. The majority cannot tell a node that is cut off from one that is down, so it may
// advise how to bring that member back.
func (l *life) noAlertAdvisesRecover(since time.Time, cutOff ...*node) {
	for _, e := range l.alerts() {
		isOfMajority := slices.ContainsFunc(cutOff, func(n *node) bool {
			isOfNode := strings.Contains(e.Text, "member "+n.name+" is down") || strings.Contains(e.Error, n.name+" does not answer")
			return isOfNode && !strings.HasPrefix(e.Instance, n.name)
		})
		if e.Time.After(since) && !isOfMajority && strings.Contains(e.Text+e.Hint.Text, "etcdha recover") {
			l.t.Errorf("%s has advised a recovery: %s (%s)", e.Instance, e.Text, e.Hint)
		}
	}
}

func (l *life) logAlerts() {
	for _, e := range l.alerts() {
		l.logf("alert at %.0fs from %s: %s %s%s: %s (%s)", e.Time.Sub(l.began).Seconds(), e.Instance, e.Kind, e.Subject, e.Job, e.Text, e.Hint)
	}
}
