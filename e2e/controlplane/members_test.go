//go:build linux

package controlplane

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// operator does what people or automation do for etcd: it starts the etcd of a new member with kubeadm's
// manifest, and removes the manifest and the data of a host whose member was removed.
type operator struct {
	s      *site
	client *clientv3.Client

	mu   sync.Mutex
	life map[string]uint64 // id of the member on each host
}

// operate runs an operator until the test ends.
func (s *site) operate() *operator {
	s.t.Helper()
	o := &operator{s: s, client: s.etcdClient(), life: make(map[string]uint64)}
	wait.Until(s.t, "the member list is known", func(context.Context) error {
		list, err := o.list(s.t.Context())
		if err != nil {
			return err
		}
		for _, m := range list {
			o.life[o.hostOf(m).name] = m.ID
		}
		return wait.That(!slices.ContainsFunc(list, func(m *pb.Member) bool { return m.Name == "" }), "a member has not started: %v", list)
	})
	ctx, cancel := context.WithCancel(s.t.Context())
	var done sync.WaitGroup
	done.Go(func() {
		for ctx.Err() == nil {
			if list, err := o.list(ctx); err == nil {
				o.follow(list)
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	s.t.Cleanup(func() { cancel(); done.Wait() })
	return o
}

// etcdClient returns a client of all hosts that may have a member.
func (s *site) etcdClient() *clientv3.Client {
	s.t.Helper()
	first := s.cps[0]
	pair, err := tls.LoadX509KeyPair(first.path(pki+"/etcd/healthcheck-client.crt"), first.path(pki+"/etcd/healthcheck-client.key"))
	check(s.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(first.read(pki + "/etcd/ca.crt")))
	client, err := clientv3.New(clientv3.Config{
		Endpoints: clientURLs(s.hosts()...), Logger: zap.NewNop(), DialTimeout: requestLimit,
		TLS: &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, MinVersion: tls.VersionTLS12},
	})
	check(s.t, err)
	s.t.Cleanup(func() { _ = client.Close() })
	return client
}

// list returns the linearizable member list.
func (o *operator) list(ctx context.Context) ([]*pb.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	resp, err := o.client.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	return resp.Members, nil
}

// names returns the sorted names of the members. An unstarted one has the name of its host and a question
// mark.
func (o *operator) names() []string {
	list, _ := o.list(o.s.t.Context())
	var names []string
	for _, m := range list {
		switch {
		case m.Name == "":
			names = append(names, o.hostOf(m).name+"?")
		case m.IsLearner:
			names = append(names, m.Name+" learns")
		default:
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (o *operator) hostOf(m *pb.Member) *host {
	for _, h := range o.s.hosts() {
		if slices.Contains(m.PeerURLs, h.peerURL()) {
			return h
		}
	}
	panic(fmt.Sprintf("no host for the member %v", m))
}

// follow starts and removes members according to the list.
func (o *operator) follow(list []*pb.Member) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var initial []string
	ids := make(map[string]uint64)
	for _, m := range list {
		h := o.hostOf(m)
		ids[h.name] = m.ID
		initial = append(initial, h.peer())
	}
	for _, h := range o.s.hosts() {
		if id, had := o.life[h.name]; had && ids[h.name] != id {
			h.removeEtcd()
			delete(o.life, h.name)
		}
	}
	for _, m := range list {
		h := o.hostOf(m)
		if _, runs := o.life[h.name]; !runs && m.Name == "" {
			h.startEtcd(strings.Join(initial, ","), "existing")
			o.life[h.name] = m.ID
		}
	}
}

// removeEtcd removes the member of a host, with its data.
func (h *host) removeEtcd() {
	if err := os.Remove(h.path(etcdManifest)); err != nil && !errors.Is(err, os.ErrNotExist) {
		h.t.Error(err)
	}
	err := wait.For(h.t.Context(), wait.Patience, func(context.Context) error {
		for _, r := range h.runs() {
			if r.Container == "etcd" && r.Ended.IsZero() {
				return fmt.Errorf("process %d runs since %v", r.PID, r.Started)
			}
		}
		return nil
	})
	if err != nil {
		h.t.Errorf("%s: etcd does not end: %v", h.name, err)
	}
	if err := os.RemoveAll(h.path(filepath.Join("/var/lib/etcd", "member"))); err != nil {
		h.t.Error(err)
	}
}

// target writes a file for member apply with these hosts.
func target(t *testing.T, members ...*host) string {
	t.Helper()
	var b strings.Builder
	b.WriteString("members:\n")
	for _, h := range members {
		fmt.Fprintf(&b, "- {name: %s, peerURLs: [%q]}\n", h.name, h.peerURL())
	}
	return b.String()
}
