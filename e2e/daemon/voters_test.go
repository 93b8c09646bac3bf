package daemon

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot"
)

const yearlyYAML = `
server: {listen: "unix://%s"}
stores:
  disk: {url: %q}
clusters:
- name: production
  endpoints: [%q]
  tls: {insecureTransport: true}
  stores: [disk]
  jobs:
    snapshot: {schedule: "@yearly"}
    health: {schedule: "@every 1m"}
`

// etcdctl adds a member as kubeadm does, and removes it again. The daemon takes one backup after each change.
func TestChangeWithEtcdctlIsBackedUp_long(t *testing.T) {
	t.Parallel()
	_, endpoints := e2etest.StartWithoutTLS(t, 1)
	store, socket := t.TempDir(), filepath.Join(e2etest.ShortDir(t), "s")
	e2etest.StartDaemon(t, "cp-1", fmt.Sprintf(yearlyYAML, socket, store, endpoints[0]), e2etest.BriefLease...)
	after(t, "the first backup", hasVoterCounts(t, store, "[1]"))

	etcdctl, member := e2etest.Tool("etcd37/etcdctl"), []string{"--endpoints=" + endpoints[0], "member"}
	peer, client := "http://"+e2etest.FreeAddress(t), "http://"+e2etest.FreeAddress(t)
	list, err := e2etest.Connect(t, endpoints...).MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	var added struct{ Member struct{ ID uint64 } }
	out := e2etest.MustRun(t, etcdctl, e2etest.With(member, "add", "m2", "--learner", "--peer-urls="+peer, "-w", "json")...)
	e2etest.Unmarshal(t, out, &added)
	e2etest.StartEtcd(t, t.TempDir(), []string{
		"--name=m2", "--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
		"--listen-client-urls=" + client, "--advertise-client-urls=" + client,
		"--initial-cluster-state=existing", "--initial-cluster=m1=" + list.Members[0].PeerURLs[0] + ",m2=" + peer,
	})

	for _, step := range []struct{ verb, voters string }{{"promote", "[1 2]"}, {"remove", "[1 2 1]"}} {
		after(t, "member "+step.verb, func(context.Context) error {
			return e2etest.TryRun(t, etcdctl, e2etest.With(member, step.verb, strconv.FormatUint(added.Member.ID, 16))...)
		})
		after(t, "the backup after member "+step.verb, hasVoterCounts(t, store, step.voters))
	}
}

// hasVoterCounts returns the condition that the backups in a directory have these numbers of voters, oldest first.
func hasVoterCounts(t *testing.T, store, want string) func(context.Context) error {
	return func(context.Context) error {
		files, err := filepath.Glob(store + "/production/*/snapshots/*/manifest.json")
		if err != nil {
			return err
		}

		counts := make([]int, len(files))
		for i, file := range files {
			var manifest snapshot.Manifest
			e2etest.ReadJSON(t, file, &manifest)
			if manifest.IsForChange != (i > 0) {
				t.Errorf("backup %d: is for a change: %t", i, manifest.IsForChange)
			}
			for _, m := range manifest.Members {
				if !m.Learner {
					counts[i]++
				}
			}
		}
		return wait.That(fmt.Sprint(counts) == want, "the backups have %v voters, want %s", counts, want)
	}
}
