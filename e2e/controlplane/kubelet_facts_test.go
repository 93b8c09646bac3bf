//go:build linux

package controlplane

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// The replacement for kubelet behaves as the other tests expect.
func TestKubelet(t *testing.T) {
	t.Parallel()
	s := external(t, 1, 1)
	h := s.cps[0]
	t.Run("a file whose name starts with a dot is ignored", func(t *testing.T) {
		h := h.in(t)
		h.write(manifests+"/.kube-apiserver.yaml", h.read(manifest))
		h.write(manifests+"/idle.yaml", idlePod) // when this pod runs, the hidden file has been seen, too
		wait.Until(t, "the other pod runs", func(context.Context) error { return h.hasLives("idle.yaml", 1) })
		if n := h.starts(); n != 1 {
			t.Errorf("the apiserver was started %d times", n)
		}
	})
	t.Run("the old process serves until its end, and the new one starts after that", func(t *testing.T) {
		in := s.in(t)
		in.cps[0].changeSlowly(t, in)
	})
	t.Run("a copy in the directory is another apiserver", func(t *testing.T) {
		h := h.in(t)
		before := h.starts()
		h.write(manifests+"/kube-apiserver.yaml.bak", strings.Replace(h.read(manifest), "--secure-port=6443", "--secure-port=6444", 1))
		wait.Until(t, "two apiservers run", func(context.Context) error {
			if n := h.starts(); n <= before {
				return fmt.Errorf("%d starts, and %d before", n, before)
			}
			return errors.Join(h.hasLives("kube-apiserver.yaml", 1), h.hasLives("kube-apiserver.yaml.bak", 1))
		})
	})
	t.Run("a process that ends is started again", func(t *testing.T) {
		h := h.in(t)
		before := len(h.runs())
		for _, r := range h.runs() {
			if r.File == "idle.yaml" && r.Ended.IsZero() {
				check(t, h.call("Signal", SignalArgs{r.PID, 9}, nil))
			}
		}
		wait.Until(t, "it runs again", func(context.Context) error {
			if n := len(h.runs()); n <= before {
				return fmt.Errorf("%d starts, and %d before", n, before)
			}
			return h.hasLives("idle.yaml", 1)
		})
	})
}

const idlePod = `{"apiVersion": "v1", "kind": "Pod", "spec": {"containers": [{"name": "idle", "command": ["sleep"], "args": ["$(LONG)"], "env": [{"name": "LONG", "value": "1000"}]}]}}`

// slowEnd is how long a preStop hook delays the end of an apiserver. kubelet allows 30 s.
const slowEnd = 12 * time.Second

// slowly makes kubelet take that long to end the apiserver, which reports ready for most of that time.
func (h *host) slowly() {
	h.t.Helper()
	hook := fmt.Sprintf("    lifecycle: {preStop: {sleep: {seconds: %.0f}}}\n", slowEnd.Seconds())
	h.edit(func(m string) string {
		return strings.Replace(m, "    name: kube-apiserver\n", hook+"    name: kube-apiserver\n", 1)
	})
}

// edit changes the manifest as an editor does, and waits until the new process is ready.
func (h *host) edit(change func(string) string) {
	h.t.Helper()
	before := h.starts()
	h.write(manifest, change(h.read(manifest)))
	wait.Until(h.t, "kubelet starts a new apiserver", func(context.Context) error { return h.hasStarts(before + 1) })
}

// hasStarts returns an error unless an apiserver was started that often on the host.
func (h *host) hasStarts(want int) error {
	n := h.starts()
	return wait.That(n == want, "%d starts, expected %d", n, want)
}

// hasLives returns an error unless that many containers of a file run.
func (h *host) hasLives(file string, want int) error {
	n := h.lives(file)
	return wait.That(n == want, "%d containers of %s run", n, file)
}

// lives returns the number of running containers of a file.
func (h *host) lives(file string) int {
	h.t.Helper()
	n := 0
	for _, r := range h.runs() {
		if r.File == file && r.Ended.IsZero() {
			n++
		}
	}
	return n
}

// changeSlowly observes one change of the manifest.
func (h *host) changeSlowly(t *testing.T, s *site) {
	t.Helper()
	h.slowly()
	s.awaitReady(t, h)
	began, before := time.Now(), h.starts()
	h.write(manifest, strings.Replace(h.read(manifest), "--allow-privileged=true", "--allow-privileged=false", 1))
	notReady := time.Time{}
	wait.Until(t, "the new process is there", func(context.Context) error {
		switch ready := s.checkReady(h) == nil; {
		case ready:
			notReady = time.Time{} // a single late answer does not count
		case notReady.IsZero():
			notReady = time.Now()
		}
		return h.hasStarts(before + 1)
	})
	all := h.apiservers()
	old := all[len(all)-2]
	if took := old.Ended.Sub(began); took < slowEnd {
		t.Errorf("the old process ended after %v, and not after %v", took, slowEnd)
	}
	if served := notReady.Sub(began); served < slowEnd-time.Second {
		t.Errorf("the old process was ready for only %v", served)
	}
	s.awaitReady(t, h)
}
