//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

const writePause = 200 * time.Millisecond // two cores run everything

// users are two clients of a load balancer: a writer, which also reads, and a watcher. Each has one request in flight
// at a time.
type users struct {
	client  *http.Client
	address string // of the load balancer, with its port
	cancel  context.CancelFunc
	done    sync.WaitGroup

	mu            sync.Mutex
	written, seen map[string]bool     // names of ConfigMaps, by the client that knows them
	failed        map[string][]string // requests, by client
}

// use begins to use the load balancer at a port of a host, until [users.stop].
func (s *site) use(lb *host, port string) *users {
	ctx, cancel := context.WithCancel(s.t.Context())
	u := &users{
		client:  s.client,
		address: lb.address + ":" + port,
		cancel:  cancel,
		written: make(map[string]bool),
		seen:    make(map[string]bool),
		failed:  make(map[string][]string),
	}
	u.done.Go(func() { u.write(ctx) })
	u.done.Go(func() { u.watch(ctx) })
	s.t.Cleanup(func() { cancel(); u.done.Wait() })
	return u
}

func (u *users) write(ctx context.Context) {
	for ctx.Err() == nil {
		name := fmt.Sprintf("balanced-%d", time.Now().UnixNano()) // others write, too
		if u.request(ctx, http.MethodPost, configMaps, fmt.Sprintf(`{"metadata":{"name":%q}}`, name), http.StatusCreated) {
			u.know(u.written, name)
			u.request(ctx, http.MethodGet, configMaps+"/"+name, "", http.StatusOK)
		}
		time.Sleep(writePause)
	}
}

func (u *users) request(ctx context.Context, method, path, body string, want int) bool {
	limited, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	response, err := u.send(limited, method, path, body)
	if err != nil {
		u.fail(ctx, "writer", err.Error())
		return false
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode == want {
		return true
	}
	u.fail(ctx, "writer", fmt.Sprintf("%s %s: %s %v %s", method, path, response.Status, err, answer))
	return false
}

func (u *users) send(ctx context.Context, method, path, body string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, "https://"+u.address+path, strings.NewReader(body))
	if err != nil {
		panic(err) // impossible: the URL is valid
	}
	request.Header.Set("Content-Type", "application/json")
	return u.client.Do(request)
}

// watch watches ConfigMaps. When a watch ends, the next one begins with all objects that exist.
func (u *users) watch(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(writePause) {
		response, err := u.send(ctx, http.MethodGet, configMaps+"?watch=1", "")
		if err != nil {
			u.fail(ctx, "watcher", err.Error())
			continue
		}
		if response.StatusCode != http.StatusOK {
			u.fail(ctx, "watcher", response.Status)
		}
		events := json.NewDecoder(response.Body)
		for {
			var event struct {
				Object struct{ Metadata struct{ Name string } }
			}
			if events.Decode(&event) != nil {
				break
			}
			u.know(u.seen, event.Object.Metadata.Name)
		}
		response.Body.Close()
	}
}

func (u *users) know(names map[string]bool, name string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	names[name] = true
}

func (u *users) fail(ctx context.Context, client, what string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if ctx.Err() == nil {
		u.failed[client] = append(u.failed[client], time.Now().Format(time.StampMilli)+" "+what)
	}
}

// flow waits until the writer has written more, and the watcher has seen all of it.
func (u *users) flow(t *testing.T) {
	t.Helper()
	count := func() (written int, unseen error) {
		u.mu.Lock()
		defer u.mu.Unlock()
		for name := range u.written {
			if !u.seen[name] {
				return len(u.written), fmt.Errorf("the watcher has not seen %s", name)
			}
		}
		return len(u.written), nil
	}
	before, _ := count()
	wait.Until(t, "the clients of the load balancer write and watch", func(context.Context) error {
		written, unseen := count()
		return errors.Join(wait.That(written > before+2, "%d new writes", written-before), unseen)
	})
}

// stop ends the clients. Of each one, only the request that was in flight may have failed whenever an apiserver was
// stopped.
func (u *users) stop(t *testing.T, stopped int) {
	t.Helper()
	u.flow(t)
	u.cancel()
	u.done.Wait()
	for client, failed := range u.failed {
		if len(failed) > stopped {
			t.Errorf("%s: %d apiservers were stopped, and %d requests of the %s failed:\n%s",
				u.address, stopped, len(failed), client, strings.Join(failed, "\n"))
		}
	}
	t.Logf("%s: %d writes, and these requests in flight failed: %q", u.address, len(u.written), u.failed)
}
