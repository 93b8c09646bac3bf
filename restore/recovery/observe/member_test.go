package observe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const kubeSystem = `{"metadata": {"uid": "first", "creationTimestamp": "2026-03-01T12:00:00Z"}}`

// A member is a real etcd with mutual TLS, alone in its cluster.
type member struct {
	*throwaway.Server
	t       *testing.T
	cluster *throwaway.Cluster
	client  *clientv3.Client
}

func startMember(t *testing.T) *member {
	cluster := etcdtest.Cluster(t, throwaway.Options{Members: 1})
	client, err := cluster.Config().Dial(cluster.Members[0].ClientURL)
	expect.NoError(t, err)
	t.Cleanup(func() { client.Close() })
	return &member{cluster.Members[0], t, cluster, client}
}

func (m *member) put(key, value string) *clientv3.PutResponse {
	return wait.Etcd(m.t, func(ctx context.Context) (*clientv3.PutResponse, error) { return m.client.Put(ctx, key, value) })
}

// serving repeats the request, because its time limits can pass on a busy machine.
func (m *member) serving() (s *recovery.State) {
	wait.Until(m.t, "the member serves", func(ctx context.Context) error {
		s = queryServers(ctx, clients{m.cluster.Config()}, []string{m.ClientURL})[m.ClientURL]
		return wait.That(s != nil, "no state")
	})
	return s
}

// link waits until a peer with these files finds a state at the member.
func (m *member) link(files etcdclient.Config, want recovery.LinkState) (link recovery.Link) {
	setup := unitWith(m.t, "--peer-trusted-ca-file="+files.CACert, "--peer-cert-file="+files.Cert, "--peer-key-file="+files.Key)
	wait.Until(m.t, "the link is "+string(want), func(ctx context.Context) error {
		link = probePeer(ctx, setup, m.PeerURL)
		return wait.That(link.State == want, "%+v", link)
	})
	return link
}

// unitWith returns the setup of a host whose unit starts etcd with some flags.
func unitWith(t *testing.T, flags ...string) *etcdflags.Setup {
	root, unit := t.TempDir(), "[Service]\nExecStart=/usr/bin/etcd"
	for _, flag := range flags {
		unit += " " + strconv.Quote(flag)
	}
	expect.NoError(t, os.MkdirAll(root+"/etc/systemd/system", 0o700))
	expect.NoError(t, os.WriteFile(root+"/etc/systemd/system/etcd.service", []byte(unit+"\n"), 0o600))
	return etcdflags.OfHost(root)
}

func TestAMemberServesUntilItLosesQuorum(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.put(dbfile.KubeSystem, kubeSystem)
	expect.Equal(t, "a new cluster is empty", m.serving().Empty, true)

	last := m.put(registry+"secrets/shop/password", "1").Header
	s := m.serving()
	expect.Equal(t, "state", s, &recovery.State{
		Cluster: last.ClusterId, Member: last.MemberId, Revision: last.Revision, Keys: 2, Size: s.Size, Storage: s.Storage,
		UID: "first", InstalledAt: time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC),
		Members: []dbfile.Member{{ID: last.MemberId, Name: m.Name, PeerURLs: []string{m.PeerURL}, ClientURLs: []string{m.ClientURL}}},
	})

	absent, err := m.cluster.NewMember("absent")
	expect.NoError(t, err)
	wait.Until(t, "a voter that never starts costs the quorum", func(ctx context.Context) error {
		status, err := m.client.Status(ctx, m.ClientURL)
		if err != nil || status.Leader == 0 {
			return err
		}
		_, err = m.client.MemberAdd(clientv3.WithRequireLeader(ctx), []string{absent.PeerURL})
		return errors.Join(errors.New("it has a leader"), err)
	})
	own := m.cluster.Config()
	expect.Equal(t, "state without quorum", queryServers(t.Context(), clients{own}, []string{m.ClientURL})[m.ClientURL], nil)
	expect.Equal(t, "link", m.link(own, recovery.Answers), recovery.Link{State: recovery.Answers, Cluster: last.ClusterId, HasData: true})
	expect.Equal(t, "overrides", downOverrides(t.Context(), clients{own}, "/events#"+m.ClientURL, nil),
		map[string][]string{"/events": {m.ClientURL}})

	m.cluster.Kill()
	expect.Contains(t, m.link(own, recovery.Closed).Err, "connection refused")
}

func TestAWrongCertificateIsNotAStoppedMember(t *testing.T) {
	t.Parallel()
	m, other := startMember(t), pkitest.New(t)
	wrongCA, wrongCert := m.cluster.Config(), m.cluster.Config()
	wrongCA.CACert = other.File
	wrongCert.Cert, wrongCert.Key = other.Issue(t, "peer")
	for state, files := range map[recovery.LinkState]etcdclient.Config{recovery.OtherCA: wrongCA, recovery.Rejected: wrongCert} {
		expect.Contains(t, m.link(files, state).Err, "tls: ")
		wait.Until(t, "the client gets the cause", func(ctx context.Context) error {
			err := withQuorum(ctx, files, m.ClientURL, func(context.Context, *clientv3.Client, *recovery.State) { t.Error("it serves") })
			return wait.That(strings.Contains(fmt.Sprint(err), "tls: "), "%v", err)
		})
	}
}

func TestSlowAPIServerIsAwaitedOnlyIfItsEtcdRuns(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	config, servers := m.cluster.Config(), []string{m.ClientURL}
	slow := func(ctx context.Context) error { return timer.Sleep(ctx, 2*noEtcdTimeout) }
	expect.Equal(t, "ready with etcd", checkReady(t.Context(), config, servers, slow) == nil, true)

	m.cluster.Kill()
	var end error
	hangs := func(ctx context.Context) error {
		<-ctx.Done()
		end = ctx.Err()
		return end
	}
	expect.Equal(t, "ready without etcd", checkReady(t.Context(), config, servers, hangs) == nil, false)
	expect.Equal(t, "the probe ends before its deadline", errors.Is(end, context.Canceled), true)
}

func TestExternalEtcdIsDetectedOrReportedAsUnknown(t *testing.T) {
	t.Parallel()
	m, s := startMember(t), new(recovery.State)
	m.put(kubeadmConfig, `{"data": {"ClusterConfiguration": "etcd: {external: {endpoints: [old]}}"}}`)
	wait.Until(t, "the data directory shows it", func(ctx context.Context) error {
		d := readData(ctx, m.DataDir, "", nil)
		return wait.That(d != nil && len(d.KubeadmServers) == 1, "%+v", d)
	})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	queryKubeadmServers(ended, m.client, s)
	expect.Equal(t, "unknown after a failed request", s.KubeadmUnread, true)
	setKubeadmServers(s, []byte("k8s:enc:aescbc:v1:key:data"))
	expect.Equal(t, "unknown if encrypted", s.KubeadmUnread, true)
}
