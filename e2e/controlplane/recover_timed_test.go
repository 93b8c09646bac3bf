//go:build linux

package controlplane

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
)

var recoverKeys = flag.Int("recover-keys", 1000, "keys of 1.5 KiB in TestRecoverInTime")

// All disks of a stacked control plane are lost, and the newest backup comes back: by the line, and by a runbook that is typed without a pause.
func TestRecoverInTime(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.endQuickly()
	members := append(s.cps[:2:2], s.etcds[0])
	s.startEtcds(members...)
	s.startAPIServers(localEtcd("", "new"))
	s.uploadConfig(singleEtcd)
	s.listen(t, s.hosts()...)
	s.creates(t, "kept")
	s.fill(t, members, *recoverKeys)
	store := t.TempDir()
	s.saves(store, members[0])
	b := readRunbook(s.cps[0].etcdha("restore", "runbook", "--store="+store, "--endpoints="+strings.Join(clientURLs(members...), ",")).stdout)
	b.site, b.members = s, members

	r := &recoverer{site: s, members: members, flags: []string{"--store=" + store}}
	r.brings(t, "by the line", func(*testing.T) { lose(members...) })
	lose(members...)
	began := time.Now()
	b.follow(t, "No data directory is left")
	for _, h := range s.cps {
		b.serves(t, h, configMaps+"/kept")
	}
	t.Logf("by the runbook: %.0f s", time.Since(began).Seconds())
}

// fill writes keys to etcd that no kube-apiserver reads.
func (s *site) fill(t *testing.T, members []*host, keys int) {
	t.Helper()
	const perTxn, writers = 100, 8
	h := members[0]
	config := etcdclient.Config{CACert: h.path(pki + "/etcd/ca.crt"), Cert: h.path(pki + "/etcd/healthcheck-client.crt"), Key: h.path(pki + "/etcd/healthcheck-client.key")}
	var writing sync.WaitGroup
	for w := range writers {
		client, err := config.Dial(members[w%len(members)].clientURL())
		check(t, err)
		writing.Go(func() {
			defer client.Close()
			random := rand.NewChaCha8([32]byte{byte(w)})
			for from := w * perTxn; from < keys; from += writers * perTxn {
				var puts []clientv3.Op
				for i := range perTxn {
					value := make([]byte, 1500)
					_, _ = random.Read(value)
					puts = append(puts, clientv3.OpPut(fmt.Sprintf("/filled/%08d", from+i), string(value)))
				}
				if _, err := client.Txn(t.Context()).Then(puts...).Commit(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writing.Wait()
}
