//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// traffic has clients that write and read ConfigMaps through both apiservers, and remember the acknowledged
// writes.
type traffic struct {
	s      *site
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu     sync.Mutex
	acked  map[string]bool
	lost   []string
	failed []time.Time // times at which neither apiserver answered
	down   map[string]time.Duration
	gap    time.Duration // the longest without an acknowledged write
	last   time.Time
}

const (
	writePause = 200 * time.Millisecond // two cores run everything
	readLimit  = 500 * time.Millisecond
	watchPause = 200 * time.Millisecond
	// longestGap is the time for a write that waits for a new leader of etcd and is then repeated.
	longestGap = 2 * requestLimit
	configMaps = "/api/v1/namespaces/default/configmaps"
)

// write starts writing through both apiservers, until [traffic.stop].
func (s *site) write() *traffic {
	ctx, cancel := context.WithCancel(s.t.Context())
	w := &traffic{s: s, cancel: cancel, acked: make(map[string]bool), down: make(map[string]time.Duration), last: time.Now()}
	for i, h := range s.cps {
		other := s.cps[(i+1)%len(s.cps)]
		w.done.Go(func() { w.writer(ctx, h, other) })
	}
	w.done.Go(func() { w.watch(ctx) })
	s.t.Cleanup(func() { cancel(); w.done.Wait() })
	return w
}

// writer writes through one apiserver, and reads the acknowledged writes through the other one.
func (w *traffic) writer(ctx context.Context, h, other *host) {
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprintf("written-%s-%06d", h.name, i)
		body := fmt.Sprintf(`{"metadata":{"name":%q,"labels":{"by":"traffic"}},"data":{"i":"%d"}}`, name, i)
		code, _, err := w.s.ask(ctx, h, http.MethodPost, configMaps, body)
		if err == nil && code == http.StatusCreated {
			w.acknowledge(name)
			w.read(ctx, other, name)
		}
		time.Sleep(writePause)
	}
}

// read reads an acknowledged write. It skips an apiserver that is restarting, so as not to delay the next
// write.
func (w *traffic) read(ctx context.Context, h *host, name string) {
	ctx, cancel := context.WithTimeout(ctx, readLimit)
	defer cancel()
	if code, _, err := w.s.ask(ctx, h, http.MethodGet, configMaps+"/"+name, ""); err == nil && code == http.StatusNotFound {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.lost = append(w.lost, name+" by a read through "+h.name)
	}
}

func (w *traffic) acknowledge(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acked[name] = true
	w.gap = max(w.gap, time.Since(w.last))
	w.last = time.Now()
}

// watch checks continuously whether the apiservers answer reads from etcd.
func (w *traffic) watch(ctx context.Context) {
	for ctx.Err() == nil {
		begin := time.Now()
		serves := w.serving(ctx)
		if !slices.Contains(serves, true) { // this host may have stopped for as long as the timeout of a request
			serves = w.serving(ctx)
		}
		time.Sleep(watchPause)
		w.note(ctx, begin, serves)
	}
}

func (w *traffic) serving(ctx context.Context) []bool {
	var all sync.WaitGroup
	serves := make([]bool, len(w.s.cps))
	for i, h := range w.s.cps {
		all.Go(func() {
			code, _, err := w.s.ask(ctx, h, http.MethodGet, "/api/v1/namespaces/default", "")
			serves[i] = err == nil && code == http.StatusOK
		})
	}
	all.Wait()
	return serves
}

func (w *traffic) note(ctx context.Context, begin time.Time, serves []bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	for i, ok := range serves {
		if !ok {
			w.down[w.s.cps[i].name] += time.Since(begin)
		}
	}
	if !slices.Contains(serves, true) {
		w.failed = append(w.failed, begin)
	}
}

func (w *traffic) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acked)
}

// flows waits until writes are acknowledged.
func (w *traffic) flows(t *testing.T) {
	t.Helper()
	before := w.count()
	wait.Until(t, "writes are acknowledged", func(context.Context) error {
		n := w.count() - before
		return wait.That(n > 2, "%d new writes", n)
	})
}

// stop ends the writing, and checks that at least one apiserver always served, and that both have every
// acknowledged write.
func (w *traffic) stop(t *testing.T) {
	t.Helper()
	w.cancel()
	w.done.Wait()
	if w.gap > longestGap {
		t.Errorf("for %v no write was acknowledged", w.gap)
	}
	if len(w.failed) > 0 {
		t.Errorf("neither apiserver served at %d moments, the first was %v", len(w.failed), w.failed[0])
	}
	if len(w.lost) > 0 || len(w.acked) == 0 {
		t.Errorf("%d acknowledged writes, of which were lost: %q", len(w.acked), w.lost)
	}
	for _, h := range w.s.cps {
		there := w.there(t, h)
		for name := range w.acked {
			if !there[name] {
				t.Errorf("%s was acknowledged, but %s does not return it", name, h.name)
			}
		}
	}
	var down []string
	for _, h := range w.s.cps {
		down = append(down, fmt.Sprintf("%s was down for %v", h.name, w.down[h.name].Round(watchPause)))
	}
	t.Logf("%d acknowledged writes, none lost; the longest time without one was %v; %s",
		len(w.acked), w.gap.Round(time.Millisecond), strings.Join(down, ", "))
}

// there returns the ConfigMaps that an apiserver lists.
func (w *traffic) there(t *testing.T, h *host) map[string]bool {
	t.Helper()
	var body string
	wait.Until(t, h.name+" lists the ConfigMaps", func(context.Context) error {
		code, answer, err := w.s.get(h, configMaps+"?labelSelector=by%3Dtraffic")
		if err != nil {
			return err
		}
		body = answer
		return wait.That(code == http.StatusOK, "status %d: %s", code, answer)
	})
	var list struct {
		Items []struct {
			Metadata struct {
				Name string `json:"name"`
			} `json:"metadata"`
		} `json:"items"`
	}
	check(t, json.Unmarshal([]byte(body), &list))
	names := make(map[string]bool, len(list.Items))
	for _, item := range list.Items {
		names[item.Metadata.Name] = true
	}
	return names
}
