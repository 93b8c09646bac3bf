package recovercmd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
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

// shownPlan returns what recover prints for [wipedNodes] between the logins and its question.
func shownPlan(t *testing.T, dryRun bool) string {
	var screen strings.Builder
	c := &cmdline.Call{DryRun: dryRun}
	c.Stdout = &screen

	o := &recoverOptions{dryRun: dryRun}
	expect.NoError(t, o.store.URLs.Set("/backups"))

	_, err := o.show(t.Context(), c, wipedNodes(), new(fleet.Fleet))
	expect.NoError(t, err)
	return screen.String()
}

const restoreStep = "On cp1: restore the data from backup 20270102T142816Z-r3942-9e3a and its changes"

func TestConfirmationPromptFitsAScreen(t *testing.T) {
	shown := shownPlan(t, false)
	expect.Contains(t, shown, "cp3   no data", "The store has backup 20270102T142816Z", restoreStep+"\nOn ", "may be lost",
		"Passed over: backup 20270102T141521Z-r822-70c0 from other addresses, and 2 more; see --dry-run\n")

	lines := 1 + 3 + 1 // the configuration file, a slow login to each host, and the question
	for line := range strings.Lines(shown) {
		lines += strings.Count(console.Wrap("", line, console.ScreenWidth), "\n")
	}

	t.Logf("%d lines, with:\n%s", lines, shown)
	if lines > 30 {
		t.Error("the question does not fit into 30 lines")
	}
}

func TestADryRunAddsCommandsAndOtherBackups(t *testing.T) {
	asked, tried := shownPlan(t, false), shownPlan(t, true)
	expect.Contains(t, tried, restoreStep+"\n    etcdha restore ", "to use backup 20270102T141521Z-r822-70c2")

	step := regexp.MustCompile(`(?m)^On .*`)
	if !slices.Equal(step.FindAllString(asked, -1), step.FindAllString(tried, -1)) {
		t.Errorf("the steps differ:\n%s\n%s", asked, tried)
	}
}
