//go:build linux

package nodes

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// recoveryLimit is for one call, on a machine that plays several disasters and stories at once.
const recoveryLimit = 6 * time.Minute

// recover runs the command, and follows its hints, until it has succeeded.
func (d *disaster) recover() {
	mishap := pick(d.random, nil, nil, d.killed, d.twice)
	for range 12 {
		tried := d.at.run(d.line() + " --dry-run")
		if tried.code == 0 && mishap != nil {
			mishap()
			mishap = nil
			continue
		}
		done := d.note(d.at.run(d.line()))
		d.checkAgreement(tried, done)
		if done.code == 0 {
			d.checkEnd(done)
			return
		}
		d.follow(done)
	}
	d.t.Fatal("the hints lead nowhere")
}

func (d *disaster) line() string {
	line := fmt.Sprintf("timeout %.0f etcdha recover --yes%s", recoveryLimit.Seconds(), d.flags)
	if len(d.hosts) > 0 {
		line += " --hosts=" + strings.Join(d.hosts, ",")
	}
	if d.store != "" {
		line += " --store=" + d.store
	}
	return line
}

// note keeps what a call has printed, and checks what has to hold after each.
func (d *disaster) note(r result) result {
	d.logf("%s%s", r.stdout, r.stderr)
	d.printed += r.stdout
	d.checkUntouched()
	d.checkOneCluster()
	return r
}

// killed kills the command soon after one of its steps.
func (d *disaster) killed() {
	d.note(d.at.run(fmt.Sprintf(`: >out; %s >out &
while kill -0 $! 2>/dev/null && [ $(grep -c '^  ok ' out) -lt %d ]; do sleep 0.3; done
sleep %.1f; pkill -KILL -P $!; wait; cat out`, d.line(), d.random.IntN(4), 3*d.random.Float64())))
}

// twice lets two operators type the command at once.
func (d *disaster) twice() {
	one, other := d.at.start(d.line()), d.at.start(d.line())
	a, b := one.wait(), other.wait()
	if restored := regexp.MustCompile(`ok .*: restore the data`); len(restored.FindAllString(d.note(a).stdout+d.note(b).stdout, -1)) > 1 {
		d.t.Error("both operators have restored")
	}
	if a.code != 0 && b.code != 0 && strings.Count(a.stderr+b.stderr, "another etcdha is changing") == 2 {
		d.t.Error("each operator has given way to the other")
	}
}

// follow does what the error of a call asks for. The error has to be true.
func (d *disaster) follow(r result) {
	says := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(r.stderr) }
	switch {
	case says("the store belongs to one cluster and the hosts to another") && d.store == foreignStore:
		d.store = store
	case says("belong to two clusters|and the hosts to another") && (slices.Contains(d.hosts, stranger) || len(d.with(foreign)) > 0):
		d.dropForeignHosts()
	case says("--replace ") && len(d.with(foreign)) > 0:
		d.dropForeignHosts()
	case says("cannot reach|hint: .*firewall") && len(d.with(cutOff)) > 0:
		d.mend(d.with(cutOff)...)
	case says("not logged in to that host") && len(d.with(refusing)) > 0:
		d.mend(d.with(refusing)...)
	case says("no host answers|no host with a voting member is reachable") && len(d.with(off, refusing, foreign)) > 0:
		d.flags = ""
		d.mend(d.with(off, refusing, foreign)...)
	case says("no backup is known") && d.store == "":
		d.store = store
	case says("--gone w|--lose-after "):
		d.answer(r.stderr)
	case says("this plan was not approved") && hasChanged(r):
	default:
		d.t.Fatalf("exit code %d, and no hint that helps", r.code)
	}
}

// answer accepts the loss, and brings each missing host back or declares it gone.
func (d *disaster) answer(hint string) {
	d.flags += regexp.MustCompile(` --lose-after \S+`).FindString(hint)
	for _, name := range regexp.MustCompile(`w\d`).FindAllString(regexp.MustCompile(`run on .*: etcdha host stop etcd`).FindString(hint), -1) {
		d.node(name).must("etcdha host stop etcd")
	}
	for _, name := range regexp.MustCompile(`--gone (\w+)`).FindAllStringSubmatch(hint, -1) {
		switch n := d.node(name[1]); {
		case d.fates[n] == foreign, d.fates[n] == off && d.random.IntN(3) > 0:
			d.flags += " --gone=" + n.name
		case d.fates[n] == off, d.fates[n] == refusing:
			d.mend(n)
		default:
			d.t.Fatalf("%s is %s, and not gone", n.name, d.fates[n])
		}
	}
}

// dropForeignHosts names only hosts of the cluster. If none is left, the operator takes one back.
func (d *disaster) dropForeignHosts() {
	if len(d.with(foreign)) == len(d.members) {
		d.mend(d.members[0])
	}
	for _, n := range d.with(foreign) {
		d.flags += " --gone=" + n.address
	}
	d.hosts = slices.DeleteFunc(d.hosts, func(name string) bool { return name == stranger || d.fates[d.node(name)] == foreign })
}

func (d *disaster) mend(hosts ...*node) {
	for _, n := range hosts {
		d.logf("%s is no longer %s", n.name, d.fates[n])
		switch d.fates[n] {
		case off:
			n.powerOn()
			d.fates[n] = rebooted
		case foreign:
			d.clean(n.name).write(etcdUnitFile, unitOf(n, "existing", n))
			n.issue(d.ca, "server", n.address)
			n.issue(d.ca, "peer", n.address)
			d.fates[n] = wiped
			delete(d.untouched, n)
		default:
			n.must("iptables -F; systemctl start ssh")
			d.fates[n] = healthy
		}
	}
}
