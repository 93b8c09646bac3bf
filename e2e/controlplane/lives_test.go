//go:build linux

package controlplane

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// apiservers returns all processes of apiservers on a host.
func (h *host) apiservers() []Run {
	h.t.Helper()
	var all []Run
	for _, r := range h.runs() {
		if r.Container == "kube-apiserver" {
			all = append(all, r)
		}
	}
	return all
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

// oneEach checks that kubelet never ran two apiservers at the same time on a host. It would with a copy in
// the manifests directory.
func (s *site) oneEach(t *testing.T) {
	t.Helper()
	for _, h := range s.cps {
		var last time.Time
		files := make(map[string]bool)
		for i, r := range h.apiservers() {
			overlaps := last.IsZero() || r.Started.Before(last)
			if i > 0 && overlaps {
				t.Errorf("%s: process %d of %s started before the one before it had ended", h.name, r.PID, r.File)
			}
			last = r.Ended
			files[r.File] = true
		}
		if !last.IsZero() || len(files) != 1 {
			t.Errorf("%s: want one apiserver, from a single file: %v", h.name, files)
		}
	}
}

// neverBothRestarting checks that the apiservers of the two hosts never restarted at the same time.
func (s *site) neverBothRestarting(t *testing.T) {
	t.Helper()
	type pause struct{ from, to time.Time }
	var pauses [][]pause
	for _, h := range s.cps {
		var own []pause
		lives := h.apiservers()
		for i := range lives[1:] {
			own = append(own, pause{lives[i].Ended, lives[i+1].Started.Add(fastestStart)})
		}
		pauses = append(pauses, own)
	}

	for _, a := range pauses[0] {
		for _, b := range pauses[1] {
			if a.from.Before(b.to) && b.from.Before(a.to) {
				t.Errorf("both apiservers restarted at the same time: %v and %v", a, b)
			}
		}
	}
}

// fastestStart is less than any apiserver needs until it is ready.
const fastestStart = time.Second
