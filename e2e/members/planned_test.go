package members

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership"
)

// plannedFindings returns whether each warning of etcdha member status is planned, by its code and its member.
func plannedFindings(t *testing.T, endpoint string) string {
	t.Helper()
	var status struct{ Findings []membership.Finding }
	expect.NoError(t, json.Unmarshal([]byte(e2etest.MustEtcdha(t, "member", "status", "-w", "json", "--endpoints", endpoint)), &status))
	var all []string
	for _, f := range status.Findings {
		if f.Severity != membership.Notice {
			all = append(all, fmt.Sprintf("%s:%s:%t", f.Code, f.Member, f.Planned))
		}
	}
	return strings.Join(all, " ")
}

// A restart excuses the member that it stops, and no other. The excuse ends with its time, or with its lock.
func TestARestartExcusesOnlyItsMember(t *testing.T) {
	t.Parallel()
	processes, endpoints := e2etest.StartWithoutTLS(t, 3)
	client := membership.Connect(membership.EtcdConfig{Endpoints: endpoints}, time.Now)
	defer client.Close()
	observe := membership.ObserveOptions{Endpoints: endpoints, Now: time.Now}
	seen, err := membership.Observe(t.Context(), client, observe)
	expect.NoError(t, err)
	becomes := func(want string) {
		t.Helper()
		wait.Until(t, want, func(context.Context) error {
			got := plannedFindings(t, endpoints[0])
			return wait.That(got == want, "the findings are %s", got)
		})
	}
	restart := func(name string, change func()) {
		t.Helper()
		m, err := seen.Named(name)
		expect.NoError(t, err)
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		_ = membership.Restart(ctx, membership.RestartOptions{ // it ends with the interrupt
			Client: client, Observe: observe, Who: "an operator", Member: m.ID, Wait: time.Minute, Waiting: func(string) {},
			Change: func() error { change(); interrupt(); return nil },
		})
	}
	kill := func(p *exec.Cmd) { expect.NoError(t, p.Process.Kill()) }

	restart("m2", func() {
		kill(processes[2])
		becomes("quorum-at-limit::false member-down:m3:false")
	})
	processes[2] = e2etest.StartEtcd(t, processes[2].Dir, processes[2].Args[1:])
	becomes("")

	restart("m3", func() {
		kill(processes[2])
		becomes("quorum-at-limit::true member-down:m3:true")

		if hasPlannedWorkAfter(t, endpoints[0], time.Minute) {
			t.Error("the restart is still planned after its time")
		}
	})
	becomes("quorum-at-limit::false member-down:m3:false")

	m3, _ := seen.Named("m3")
	_, err = e2etest.Connect(t, endpoints[0]).Put(t.Context(), membership.LockKey, fmt.Sprintf(`{"intent": {"stops": %d}}`, uint64(m3.ID)))
	expect.NoError(t, err)
	becomes("quorum-at-limit::false member-down:m3:false") // a key without a lease would never end
}

// hasPlannedWorkAfter observes a cluster with a clock that is ahead.
func hasPlannedWorkAfter(t *testing.T, endpoint string, ahead time.Duration) bool {
	t.Helper()
	now := func() time.Time { return time.Now().Add(ahead) }
	client := membership.Connect(membership.EtcdConfig{Endpoints: []string{endpoint}}, now)
	defer client.Close()

	seen, err := membership.Observe(t.Context(), client, membership.ObserveOptions{Endpoints: []string{endpoint}, Now: now})
	expect.NoError(t, err)

	return seen.HasPlannedWork() || slices.ContainsFunc(membership.Findings(seen), func(f membership.Finding) bool { return f.Planned })
}

// Each kind of work stops being planned while its lock still exists.
func TestPlannedWorkHasATimeLimit(t *testing.T) {
	t.Parallel()
	_, endpoints := e2etest.StartWithoutTLS(t, 1)
	client := membership.Connect(membership.EtcdConfig{Endpoints: endpoints}, time.Now)
	defer client.Close()

	var checked []string
	endsWithin := func(work string, limit time.Duration) {
		checked = append(checked, work)
		if !hasPlannedWorkAfter(t, endpoints[0], 0) || hasPlannedWorkAfter(t, endpoints[0], limit) {
			t.Errorf("%s is not planned, or for more than %s", work, limit)
		}
	}

	expect.NoError(t, membership.Defrag(t.Context(), membership.DefragOptions{
		Client: client, Observe: membership.ObserveOptions{Endpoints: endpoints, Now: time.Now},
		Progress: func(p membership.DefragProgress) {
			if p.Done {
				endsWithin("defrag", 30*time.Second)
			}
		},
	}))

	e := membership.Executor{Client: client, Endpoints: endpoints, Now: time.Now, Wait: time.Minute}
	e.OnStep = func(context.Context, membership.Event) error {
		endsWithin("add", time.Minute)
		return nil
	}
	_, err := e.Run(t.Context(), membership.Add("m2", []string{"http://" + e2etest.FreeAddress(t)}, false))
	expect.NoError(t, err)

	// The command dies during an alarm, so that etcd keeps its key.
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	_, err = client.LockAt(ctx, membership.LockOptions{
		Key: membership.RunningKey, Endpoints: endpoints, TTL: membership.LockTTL, PlannedUntil: time.Now().Add(time.Minute),
	})
	expect.NoError(t, err)

	conn, err := client.Conn(endpoints[0])
	expect.NoError(t, err)
	_, err = pb.NewMaintenanceClient(conn).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_CORRUPT})
	expect.NoError(t, err)
	kill()
	endsWithin("ssh", time.Minute)

	expect.Contains(t, fmt.Sprint(checked), "defrag", "add", "ssh")
}

// A learner with only its WAL joins with the flags of a guarded member, as a new node of kubeadm does.
func TestANewMemberStartsGuarded(t *testing.T) {
	rounds.FullOnly(t) // make test builds only the newest etcd
	t.Parallel()
	for _, version := range []string{"etcd35", "etcd37"} {
		for _, from := range []string{"log", "snapshot"} {
			t.Run(version+" from the "+from, func(t *testing.T) { joinsGuarded(t, version, from == "snapshot") })
		}
	}
}

func joinsGuarded(t *testing.T, version string, needsSnapshot bool) {
	start := func(name, peerURL, dir string, more ...string) (endpoint string) {
		endpoint = "http://" + e2etest.FreeAddress(t)
		e2etest.StartEtcdOf(t, version, dir, append(more, "--name="+name, "--data-dir="+dir, "--initial-cluster="+name+"="+peerURL,
			"--listen-peer-urls="+peerURL, "--initial-advertise-peer-urls="+peerURL,
			"--listen-client-urls="+endpoint, "--advertise-client-urls="+endpoint))
		return endpoint
	}
	first := start("m1", "http://"+e2etest.FreeAddress(t), t.TempDir(), "--snapshot-count=100", "--unsafe-no-fsync")
	e2etest.UntilHealthy(t, first)
	client, writes := e2etest.Connect(t, first), 1
	if needsSnapshot {
		writes = 5200 // etcd keeps 5,000 entries for slow followers
	}
	for i := range writes {
		_, err := client.Put(t.Context(), "count", fmt.Sprint(i+1))
		expect.NoError(t, err)
	}
	peerURL, dir := "http://"+e2etest.FreeAddress(t), t.TempDir()
	added, err := client.MemberAddAsLearner(t.Context(), []string{peerURL})
	expect.NoError(t, err)

	expect.NoError(t, datadir.In(dir).CreateWAL(datadir.Owner{Cluster: added.Header.ClusterId, Member: added.Member.ID}))
	second := start("m2", peerURL, dir, "--initial-cluster-state=existing")
	wait.Until(t, "the learner is promoted", func(ctx context.Context) error {
		_, err := client.MemberPromote(ctx, added.Member.ID)
		return err
	})
	e2etest.UntilHealthy(t, second)
	got, err := e2etest.Connect(t, second).Get(t.Context(), "count", clientv3.WithSerializable())
	expect.NoError(t, err)
	if len(got.Kvs) != 1 || string(got.Kvs[0].Value) != fmt.Sprint(writes) {
		t.Errorf("the new member has %v, want the count %v", got.Kvs, writes)
	}
}

// The advice follows the pods that Kubernetes lists, and so is the same on every host.
func TestAdviceForStackedNodes(t *testing.T) {
	t.Parallel()
	_, endpoints := e2etest.StartWithoutTLS(t, 1)
	advice := func() string { return e2etest.MustEtcdha(t, "member", "status", "--endpoints", endpoints[0]) }
	put := func(pod string) {
		_, err := e2etest.Connect(t, endpoints[0]).Put(t.Context(), "/registry/pods/kube-system/"+pod, "")
		expect.NoError(t, err)
	}

	// No host could join a member at 127.0.0.1. This address also leads to loopback.
	client := e2etest.Connect(t, endpoints[0])
	m1 := must.Get(client.MemberList(t.Context())).Members[0]
	must.Get(client.MemberUpdate(t.Context(), m1.ID, []string{strings.Replace(m1.PeerURLs[0], "127.0.0.1", "0.0.0.0", 1)}))

	put("etcd-backup-1")
	expect.Contains(t, advice(), "etcdha member add --endpoints "+endpoints[0]+" HOST --ssh\n")
	put("etcd-m1")
	expect.Contains(t, advice(), "etcdha member add --endpoints "+endpoints[0]+" HOST --ssh --control-plane\n")
}
