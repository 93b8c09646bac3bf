package recovercmd

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/plantext"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// wipedNodes returns three nodes of kubeadm that have lost their data. Their store has a backup, and three alternatives to it.
func wipedNodes() *recovery.View {
	saved := time.Date(2027, 1, 2, 14, 28, 16, 0, time.UTC)
	b := &recovery.Backup{
		ID: "20270102T142816Z-r3942-9e3a", Name: "default", Cluster: 7, Started: saved, Revision: 3942, Opens: true,
		Log:     recovery.Log{Revision: 4103, Until: saved.Add(time.Minute)},
		Content: &recovery.Content{State: recovery.State{Cluster: 7, Revision: 4103, UID: "ours"}},
	}
	v := &recovery.View{Backup: b}

	for i := range uint64(3) {
		name, address := fmt.Sprint("cp", i+1), fmt.Sprint("192.0.2.", i+1)
		peers, clients := []string{"https://" + address + ":2380"}, []string{"https://" + address + ":2379"}
		b.Members = append(b.Members, name)
		b.Content.Members = append(b.Content.Members, dbfile.Member{ID: i + 1, Name: name, PeerURLs: peers, ClientURLs: clients})

		other := fmt.Sprint("backup 20270102T141521Z-r822-70c", i)
		b.Alternatives = append(b.Alternatives, recovery.Alternative{Brief: other + " from other addresses", Detail: "to use " + other})

		v.Hosts = append(v.Hosts, &recovery.Host{
			Destination: name, Name: name, Addresses: []string{address}, Free: 1 << 40, Backup: b,
			Kubeadm: recovery.Kubeadm{Program: true, CA: true, Authorities: true},
			Etcd: recovery.Etcd{
				Service: "static-pod", Name: name, PeerURLs: peers, ClientURLs: clients, DataDir: "/var/lib/etcd", Enabled: true,
			},
			APIServer: recovery.APIServer{
				File: "kube-apiserver.yaml", Stacked: true, Servers: []string{"https://127.0.0.1:2379"}, Enabled: true, Runs: true,
			},
		})
	}

	v.Resolve()
	return v
}

// errNoSession is the error of a login that ssh has ended with this cause.
func errNoSession(cause string) error {
	return fail.WithHint(fail.As(remote.ErrNoSession, errors.New(cause)), "check your keys")
}

// burntNodes returns three nodes, of which only cp3 is left. It has its data, but no quorum.
func burntNodes() *recovery.View {
	v := wipedNodes()
	v.Backup.Alternatives = nil
	v.Hosts = v.Hosts[2:]
	v.Unreachable = []*recovery.Unreachable{
		{Addresses: []string{"192.0.2.1"}, Err: errNoSession("ssh: connect to host 192.0.2.1 port 22: Connection refused")},
		{Addresses: []string{"192.0.2.2"}, Err: errNoSession("ssh: connect to host 192.0.2.2 port 22: No route to host")},
	}

	state := v.Backup.Content.State
	state.Revision = 1000004950
	state.Member = 3
	v.Hosts[0].Etcd.Runs = true
	v.Hosts[0].Etcd.Data = &recovery.Data{State: state}
	v.Resolve()

	v.Salvage = v.SalvageDue()
	v.Salvage.Verdict = salvage.Prefix
	v.Salvage.Revision = state.Revision
	v.Salvage.Time = cmdline.Now()
	return v
}

// shownPlan returns what recover prints between the logins and its question.
func shownPlan(t *testing.T, v *recovery.View, dryRun bool) string {
	var screen strings.Builder
	c := &cmdline.Call{DryRun: dryRun}
	c.Stdout = &screen

	o := &recoverOptions{dryRun: dryRun}
	expect.NoError(t, o.store.URLs.Set("/backups"))

	_, err := o.show(t.Context(), c, v, new(fleet.Fleet))
	expect.NoError(t, err)
	return screen.String()
}

// expectLines fails if a plan needs more lines on a terminal of 80 columns.
func expectLines(t *testing.T, shown string, most int) {
	t.Helper()
	lines := 2 // the configuration file, and the question
	for line := range strings.Lines(shown) {
		lines += 1 + strings.Count(console.Wrap("", strings.TrimSuffix(line, "\n"), console.ScreenWidth), "\n")
	}

	t.Logf("%d lines, with:\n%s", lines, shown)
	if lines > most {
		t.Errorf("the question comes in line %d, want at most %d", lines, most)
	}
}

const restoreStep = "On cp1: restore the data from backup 20270102T142816Z-r3942-9e3a and its changes"

func TestQuestionAfterALossOfAllDataFitsAScreen(t *testing.T) {
	shown := shownPlan(t, wipedNodes(), false)
	expect.Contains(t, shown, "cp3   no data", "The store has backup 20270102T142816Z", restoreStep+";\n    start etcd",
		"On cp2, then cp3: join the cluster, and get its data\n", "14:29:16 UTC (revision 4103) may be lost",
		"Passed over: backup 20270102T141521Z-r822-70c0 from other addresses, and 2 more; see --dry-run\n")
	expectLines(t, shown, 23)
}

func TestQuestionAfterALossOfTwoNodesIsShort(t *testing.T) {
	shown := shownPlan(t, burntNodes(), false)
	expect.Contains(t, shown,
		"cp1: no login: ssh: connect to host 192.0.2.1 port 22: Connection refused\ncp2: no login: ", "No route to host\n    if a host has",
		"On cp3: stop kube-apiserver and etcd; restore the data from what is left on cp3;\n    start etcd and kube-apiserver; take a backup;",
		"Hosts cp1, cp2 are treated as permanently lost. Never start etcd there", "UTC (revision 1000004950) may be lost.")
	expect.Omits(t, shown, "check your keys")
	expectLines(t, shown, 18)
}

func TestAdviceOnALoginIsGivenOnceAndOnlyWhereItHelps(t *testing.T) {
	const port, keys, sudo = "if a host has another ssh port, name it as --hosts HOST:PORT", "check your keys", "configure sudo"
	off := recovery.Unreachable{Err: errNoSession("No route to host")}
	denies := recovery.Unreachable{Err: errNoSession("Permission denied"), Refuses: true}
	lacksSudo := recovery.Unreachable{Err: fail.WithHint(errors.New("a password is required"), sudo), Refuses: true}

	for name, c := range map[string]struct {
		hosts []recovery.Unreachable
		hints []string
	}{
		"both are off":        {[]recovery.Unreachable{off, off}, []string{"", port}},
		"both deny the key":   {[]recovery.Unreachable{denies, denies}, []string{"", keys}},
		"both lack sudo":      {[]recovery.Unreachable{lacksSudo, lacksSudo}, []string{"", sudo}},
		"only one is off":     {[]recovery.Unreachable{denies, off}, []string{keys, port}},
		"only one lacks sudo": {[]recovery.Unreachable{lacksSudo, denies}, []string{sudo, keys}},
	} {
		v := burntNodes()
		for i, u := range v.Unreachable {
			u.Err = c.hosts[i].Err
			u.Refuses = c.hosts[i].Refuses
		}

		var hints []string
		for _, fault := range v.Faults() {
			hints = append(hints, fail.Hint(fault).Text)
		}
		expect.Equal(t, name, hints, c.hints)
	}
}

func TestADryRunAddsCommandsAndOtherBackups(t *testing.T) {
	asked, tried := shownPlan(t, wipedNodes(), false), shownPlan(t, wipedNodes(), true)
	expect.Contains(t, tried, restoreStep+"\n    etcdha restore ", "to use backup 20270102T141521Z-r822-70c2")

	expect.Equal(t, "steps of the dry run", plantext.Steps(tried), regexp.MustCompile(`(?m)^On .*`).FindAllString(tried, -1))
	expect.Equal(t, "steps before the question", plantext.Steps(asked), plantext.Steps(tried))
}

func TestProgressLeavesNoLineOnATerminal(t *testing.T) {
	for isTerminal, want := range map[bool]string{
		true:  "\r\x1b[K  cp2: log in\r\r\x1b[KHOST\n",
		false: "        cp2: log in\nHOST\n",
	} {
		var shown strings.Builder
		c := new(cmdline.Call)
		c.Stdout = console.NewScreen(&shown)
		c.Stderr = console.NewScreen(&shown)
		c.Bars = isTerminal

		p := &progress{call: c, shown: map[string]shownLine{"cp2": {at: cmdline.Now().Add(-quietTime)}}}
		p.report("cp2", "log in")
		console.Printf(c.Stdout, "HOST\n")
		expect.Equal(t, fmt.Sprint("with a terminal: ", isTerminal), shown.String(), want)
	}
}
