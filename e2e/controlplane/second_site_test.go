//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dustin/go-humanize"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A site is lost under writes, with all its disks. A host that has followed its store serves the same objects, by the lines of
// docs/second-site.md. Another one restores the same data when the store is gone, too.
func TestSecondSite(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	second, spare := s.follow("second", ".11"), s.follow("spare", ".12")
	s.findsDeleted(t, second)
	s.fill(t, s.cps, *recoverKeys)
	id := s.save()
	wait.Until(t, "the standbys are made from the new backup", func(context.Context) error {
		for _, h := range []*standbyHost{second, spare} {
			if got := h.standby().Backup; got != id {
				return fmt.Errorf("%s has %q, expected %q", h.name, got, id)
			}
		}
		return nil
	})
	t.Logf("the standby has %s", humanize.IBytes(uint64(second.standby().Size)))

	stop := s.writeAndRemember(t)
	followed := number(t, `\d+`, s.creates(t, "followed"))
	wait.Until(t, "the standby has later writes", func(context.Context) error {
		got := second.standby().Revision
		return wait.That(got > followed+100, "it has revision %d, expected more than %d", got, followed+100)
	})
	time.Sleep(rand.N(time.Second)) // so that the loss is at any moment between two segments
	lost := time.Now()
	s.cps[0].stop()
	acked := stop()

	restored := s.failOver(t, second, lost)
	if restored <= followed+100 {
		t.Errorf("revision %d was restored, and the standby had more", restored)
	}
	s.servesAll(t, second.host, acked, restored, lost)
	if r := second.follower.waitDone(); !strings.Contains(r.stdout, "A member was restored") {
		t.Error(r)
	}
	second.stop()

	spare.restores(t, "without a standby", "/var/lib/etcdha/empty", restored)
	wait.Until(t, "the other standby has the whole log", func(context.Context) error {
		got := spare.standby().Revision
		return wait.That(got == restored, "it has revision %d, expected %d", got, restored)
	})
	s.store.h.stop()
	spare.restores(t, "without the store", "/var/lib/etcd", restored)
}

// findsDeleted finds an object that no backup has, and that the cluster has compacted away.
func (s *sites) findsDeleted(t *testing.T, h *standbyHost) {
	t.Helper()
	created := number(t, `\d+`, s.creates(t, "doomed"))
	h.awaits(created)
	existed := time.Now().UTC().Format(time.RFC3339Nano)
	if code, body, err := s.ask(t.Context(), s.cps[0], http.MethodDelete, configMaps+"/doomed", ""); err != nil || code != http.StatusOK {
		t.Fatal(code, body, err)
	}
	later := s.creates(t, "later")
	h.awaits(number(t, `\d+`, later))
	s.cps[0].must(append([]string{tool("etcd37/etcdctl"), "compact", "--physical", later}, etcdFlags(s.cps[0])...)...)
	live := s.cps[0].run(append([]string{tool("etcd37/etcdctl"), "get", "/registry/configmaps/default/doomed", fmt.Sprint("--rev=", created)}, etcdFlags(s.cps[0])...)...)
	if !strings.Contains(live.stderr, "has been compacted") {
		t.Fatalf("the cluster still has it\n%s", live)
	}
	wait.Until(t, "the log has the compaction", func(context.Context) error {
		compacted := number(t, `compact revision\D+(\d+)`, h.types("etcdha snapshot status now").waitDone().stdout)
		return wait.That(compacted > created, "it is compacted up to %d, expected more than %d", compacted, created)
	})

	const deletion = `(\d+) +deleted +configmaps/doomed`
	deleted := number(t, deletion, h.types("etcdha snapshot log --since 1h").waitDone().stdout)
	if again := number(t, deletion, h.types(fmt.Sprint("etcdha snapshot log --rev ", deleted)).waitDone().stdout); again != deleted || deleted <= created {
		t.Errorf("created at revision %d, and deleted at %d or %d", created, deleted, again)
	}
	for moment, exists := range map[string]bool{fmt.Sprint("--before ", deleted): true, "--at " + existed: true, fmt.Sprint("--rev ", deleted): false} {
		if r := h.types("etcdha snapshot extract configmaps/doomed -n default " + moment).wait(); strings.Contains(r.stdout, "name: doomed\n") != exists || !exists && !strings.Contains(r.stderr, "its deletion began") {
			t.Errorf("it should exist: %v\n%s", exists, r)
		}
	}
}

// acknowledged is a write that a client was told of.
type acknowledged struct {
	Metadata metav1.ObjectMeta
	at       time.Time
}

// writeAndRemember creates one ConfigMap after the other, until stop is called.
func (s *sites) writeAndRemember(t *testing.T) (stop func() []acknowledged) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan []acknowledged, 1)
	go func() {
		var all []acknowledged
		for ctx.Err() == nil {
			code, body, err := s.ask(ctx, s.cps[0], http.MethodPost, configMaps, `{"metadata":{"generateName":"written-"}}`)
			if w := (acknowledged{at: time.Now()}); err == nil && code == http.StatusCreated && json.Unmarshal([]byte(body), &w) == nil {
				all = append(all, w)
			}
			time.Sleep(10 * time.Millisecond)
		}
		done <- all
	}()
	return func() []acknowledged { cancel(); return <-done }
}

const restoredRevision = `changes +\d+ revisions? up to (\d+)`

// failOver types the lines of the page, waits for a kube-apiserver that serves, and returns the revision that was restored.
func (s *sites) failOver(t *testing.T, h *standbyHost, lost time.Time) int64 {
	t.Helper()
	lines, last := h.page("Fail over", "sh"), lost
	lap := func() float64 {
		before := last
		last = time.Now()
		return last.Sub(before).Seconds()
	}
	h.must("ip", "addr", "add", s.cps[0].address+"/24", "dev", "eth0") // the controlPlaneEndpoint
	r := h.types(lines[1]).waitDone()
	restore := lap()
	h.types(lines[2:]...).waitDone()
	wait.Until(t, "etcd serves", func(context.Context) error { return h.probe(t, "http://127.0.0.1:2381/readyz") })
	etcd := lap()
	s.awaitReady(t, h.host)
	t.Logf("%s\nserved %.1f s after the loss: restore %.1f s, kubeadm and etcd %.1f s, kube-apiserver %.1f s",
		r.stdout, time.Since(lost).Seconds(), restore, etcd, lap())
	return number(t, restoredRevision, r.stdout)
}

// servesAll checks that a host serves exactly the acknowledged objects up to a revision, as they were.
func (s *sites) servesAll(t *testing.T, h *host, acked []acknowledged, revision int64, lost time.Time) {
	t.Helper()
	_, body, err := s.get(h, configMaps)
	check(t, err)
	var list metav1.PartialObjectMetadataList
	check(t, json.Unmarshal([]byte(body), &list))
	served := make(map[string]metav1.ObjectMeta)
	for _, item := range list.Items {
		served[item.Name] = item.ObjectMeta
	}
	missing, oldest := 0, time.Duration(0)
	for _, w := range acked {
		want := w.Metadata
		got, ok := served[want.Name]
		if ok != (number(t, `\d+`, want.ResourceVersion) <= revision) || ok && (got.UID != want.UID || got.ResourceVersion != want.ResourceVersion) {
			t.Errorf("restored up to revision %d: %s had uid %s at %s, and has %q at %q", revision, want.Name, want.UID, want.ResourceVersion, got.UID, got.ResourceVersion)
		}
		if !ok {
			missing, oldest = missing+1, max(oldest, lost.Sub(w.at))
		}
	}
	if missing == len(acked) {
		t.Errorf("none of %d writes is served", len(acked))
	}
	t.Logf("%d of %d acknowledged writes are lost, those of the last %.2f s", missing, len(acked), oldest.Seconds())
}

// restores types the restore of the failover for a directory.
func (h *standbyHost) restores(t *testing.T, how, dir string, revision int64) {
	t.Helper()
	began := time.Now()
	r := h.types(strings.Replace(h.page("Fail over", "sh")[1], "/var/lib/etcd", dir, 1)).waitDone()
	t.Logf("restore %s: %.1f s", how, time.Since(began).Seconds())
	if number(t, restoredRevision, r.stdout) != revision {
		t.Errorf("want revision %d\n%s", revision, r)
	}
}
