package jobs

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// Two of three members are down, and etcd accepts only passwords. Since nobody can log in, the third one
// counts as a member without a leader. The error of its backup says that a client certificate is needed.
func TestQuorumLossWithPasswordsOnly(t *testing.T) {
	t.Parallel()
	stop, c := startWithPassword(t)
	w := &world{TB: t, spool: t.TempDir(), config: c}
	worker := w.worker()
	var first uint64
	wait.Until(w, "the member is known", func(context.Context) error {
		m, err := worker.Local(t.Context())
		if err == nil && m.Leader != 0 && m.Name == "m1" {
			first = m.ID
		}
		return wait.That(first != 0, "%+v, error %v", m, err)
	})

	stop[1]()
	stop[2]()
	fresh := w.worker() // as of a daemon that starts during the outage

	for name, worker := range map[string]*Worker{"m1": worker, c.Local: fresh} {
		wait.Until(w, "the member has no leader", func(context.Context) error {
			m, err := worker.Local(t.Context())
			return wait.That(err == nil && m.Leader == 0, "%+v, error %v", m, err)
		})
		m, err := worker.Local(t.Context())
		expect.NoError(t, err)
		expect.Equal(t, "local member", m.Name, name)
		if name == "m1" {
			expect.Equal(t, "ID of m1", m.ID, first)
		}
		_, err = worker.SaveEmergency(t.Context())
		says(t, "an emergency backup", err, "password logins do not work without quorum")
		if hint := fail.Hint(err); !strings.Contains(hint.Text, "tls.certFile") || !strings.Contains(hint.Text, "CN=root") {
			t.Errorf("the hint is %q", hint)
		}
	}
}

// startWithPassword starts three members that require a password, and no client certificate.
func startWithPassword(t *testing.T) (stop []func(), c config.Cluster) {
	t.Helper()
	ports, release, err := throwaway.FreePorts(6)
	if err != nil {
		t.Fatal(err)
	}
	defer release()

	at := func(i int) url.URL { return url.URL{Scheme: "http", Host: fmt.Sprintf("127.0.0.1:%d", ports[i])} }
	var initial, endpoints []string
	for i := range 3 {
		peer, client := at(i), at(3+i)
		initial, endpoints = append(initial, fmt.Sprintf("m%d=%s", i+1, &peer)), append(endpoints, client.String())
	}

	var members []*embed.Etcd
	for i := range 3 {
		cfg := embed.NewConfig()
		cfg.Name, cfg.Dir, cfg.InitialCluster = fmt.Sprintf("m%d", i+1), t.TempDir(), strings.Join(initial, ",")
		cfg.ListenPeerUrls, cfg.ListenClientUrls = []url.URL{at(i)}, []url.URL{at(3 + i)}
		cfg.AdvertisePeerUrls, cfg.AdvertiseClientUrls = cfg.ListenPeerUrls, cfg.ListenClientUrls
		cfg.TickMs, cfg.ElectionMs, cfg.UnsafeNoFsync = 50, 500, true
		cfg.BcryptCost = 4 // the minimum, to save time
		cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
		m, err := embed.StartEtcd(cfg)
		if err != nil {
			t.Fatal(err)
		}
		stop = append(stop, sync.OnceFunc(m.Close))
		t.Cleanup(stop[i])
		members = append(members, m)
	}

	for _, m := range members {
		select {
		case <-m.Server.ReadyNotify():
		case <-time.After(wait.Patience):
			t.Fatal("etcd is not ready")
		}
	}

	client, err := etcdclient.Config{DialTimeout: wait.Patience, InsecureTransport: true}.Dial(endpoints[0])
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, err = client.UserAdd(t.Context(), "root", "hunter2")
	if err == nil {
		_, err = client.UserGrantRole(t.Context(), "root", "root")
	}
	if err == nil {
		_, err = client.AuthEnable(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}

	return stop, config.Cluster{
		Name: "production", Endpoints: endpoints, Local: endpoints[0], InsecureTransport: true, User: "root", Password: "hunter2",
	}
}
