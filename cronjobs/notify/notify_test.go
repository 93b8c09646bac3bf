package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/timer"
)

func TestEventIsSent(t *testing.T) {
	chat, other := newWebhook(t), newWebhook(t)
	n := newTold(t, chat, other)
	n.Use([]config.Webhook{chat.config("chat"), other.config("other")})
	n.start()

	sent := failure("a")
	n.Tell(sent)
	<-n.done
	<-n.done

	if other.clusters() != "a" || len(chat.received) != 1 {
		t.Errorf("received: %+v, %q", chat.received, other.clusters())
	} else if !reflect.DeepEqual(chat.received[0], sent) {
		t.Errorf("received event (-want +got):\n%s", cmp.Diff(sent, chat.received[0]))
	}

	r := chat.requests[0]
	expect.Equal(t, "method", r.Method, http.MethodPost)
	expect.Equal(t, "path", r.URL.Path, secretPath)
	expect.Equal(t, "Authorization", r.Header.Get("Authorization"), "Bearer h1dden")
	expect.Equal(t, "Content-Type", r.Header.Get("Content-Type"), "application/json")

	var fields map[string]any
	if err := json.Unmarshal([]byte(chat.bodies[0]), &fields); err != nil {
		t.Fatal(err)
	}
	want := map[string]any{
		"kind": "failure", "time": "2026-03-01T12:00:00Z", "instance": "cp-1", "cluster": "a", "job": "snapshot",
		"text": "a: snapshot failed", "error": "no member answers", "hint": "look at the members",
	}
	if diff := cmp.Diff(want, fields); diff != "" {
		t.Errorf("body (-want +got):\n%s", diff)
	}
}

// Temporary errors are retried after growing pauses, in the same order.
func TestRetries(t *testing.T) {
	w := newWebhook(t, code(500), reset, code(503), code(429), code(408), code(200), code(204))
	n := newTold(t, w)
	n.Use([]config.Webhook{w.config("chat")})

	n.Tell(failure("a"))
	n.Tell(failure("b"))
	n.start()
	n.want("chat", "")
	n.want("chat", "")

	if got := w.clusters(); got != "a a a a a a b" {
		t.Errorf("received: %s", got)
	}
	diff := cmp.Diff([]time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second, 16 * time.Second}, n.pauses)
	if diff != "" {
		t.Errorf("pauses (-want +got):\n%s", diff)
	}

	n.end()
	for _, says := range []string{"it answered 500", "the connection was closed without a response", "it answered 429"} {
		if !strings.Contains(n.log.String(), says) {
			t.Errorf("no %q in the log:\n%s", says, n.log.String())
		}
	}
}

// An event that the webhook refuses for good is not retried.
func TestRefusedEvents(t *testing.T) {
	for status, says := range map[int]string{
		400: "it answered 400", 401: "it answered 401", 404: "it answered 404", 410: "it answered 410",
		302: "it answered 302 (redirects are not followed)", 307: "it answered 307 (redirects are not followed)",
	} {
		elsewhere := newWebhook(t)
		w := newWebhook(t, code(status, "Location", elsewhere.URL+"/stolen"))
		n := newTold(t, w, elsewhere)
		n.Use([]config.Webhook{w.config("chat")})
		n.start()
		n.Tell(failure("a"))
		n.want("chat", says)
		n.Tell(failure("b")) // the next one is independent
		n.want("chat", "")
		if got := w.clusters(); got != "a b" || elsewhere.clusters() != "" {
			t.Errorf("%d: received: %q, elsewhere %q", status, got, elsewhere.clusters())
		}
		n.end()
	}
}

func TestRetryAfter(t *testing.T) {
	date := noon.Add(1030 * time.Second).Format(http.TimeFormat)
	w := newWebhook(t, code(429, "Retry-After", "1000"), code(503, "Retry-After", date), code(503, "Retry-After", "soon"),
		code(503, "Retry-After", "-1"), code(429, "Retry-After", "7200"))
	n := newTold(t, w)
	n.Use([]config.Webhook{w.config("chat")})
	n.start()
	n.Tell(failure("a"))
	n.want("chat", "") // two hours are too long, so it is tried earlier
	diff := cmp.Diff([]time.Duration{1000 * time.Second, 30 * time.Second, 4 * time.Second, 8 * time.Second, maxPause}, n.pauses)
	if diff != "" {
		t.Errorf("pauses (-want +got):\n%s", diff)
	}
}

func TestWebhookHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTold(t)
		n.o.Now, n.o.Sleep = time.Now, timer.Sleep
		tries := 0
		n.client.Transport = roundTrip(func(r *http.Request) (*http.Response, error) {
			if tries++; tries == 1 {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
		})
		n.Use([]config.Webhook{{Name: "chat", URL: "https://invalid.example" + secretPath}})
		n.start()
		n.Tell(failure("a"))
		n.want("chat", "")
		if tries != 2 {
			t.Errorf("%d tries", tries)
		}
		n.end()
		if !strings.Contains(n.log.String(), "no answer within 10s") {
			t.Errorf("log:\n%s", n.log.String())
		}
	})
}

// No attempt is made without TLS, and no error contains the URL.
func TestUnreachableWebhooks(t *testing.T) {
	untrusted := newWebhook(t)
	gone := httptest.NewServer(http.NotFoundHandler())
	gone.Close()
	for url, says := range map[string]string{
		untrusted.URL + secretPath:               "the server's certificate is not trusted",
		gone.URL + secretPath:                    "the server cannot be reached: connection refused",
		"https://invalid.example\x7f/s3cr3t":     "its URL is invalid",
		"nothing://invalid.example" + secretPath: "the server cannot be reached",
	} {
		n := newTold(t)
		n.Use([]config.Webhook{{Name: "chat", URL: config.Secret(url)}})
		n.start()
		n.Tell(failure("a"))
		n.want("chat", says) // after an hour by the test's clock
		n.end()
		if untrusted.clusters() != "" {
			t.Errorf("the webhook received %s", untrusted.clusters())
		}
	}
}

// An event that was not accepted within an hour is counted as failed once. Attempts continue until it is a
// day old.
func TestOldEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTold(t)
		n.o.Now, n.o.Sleep = time.Now, timer.Sleep
		var mu sync.Mutex
		var all []time.Duration
		began := time.Now()
		n.client.Transport = roundTrip(func(*http.Request) (*http.Response, error) {
			mu.Lock()
			defer mu.Unlock()
			all = append(all, time.Since(began))
			if time.Since(began) > 30*time.Hour {
				return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
			}
			return nil, fmt.Errorf("down")
		})
		n.Use([]config.Webhook{{Name: "chat", URL: "https://invalid.example" + secretPath}})
		n.start()
		n.Tell(failure("a"))
		n.want("chat", "the server cannot be reached")
		mu.Lock()
		tries := slices.Clone(all)
		mu.Unlock()
		last := tries[len(tries)-1]
		if last > time.Hour || last < 55*time.Minute {
			t.Errorf("the last try came after %s, want 55 to 60 minutes: %v", last, tries)
		}
		expect.Equal(t, "number of tries", len(tries), 20)
		if gap := tries[len(tries)-1] - tries[len(tries)-2]; gap != maxPause {
			t.Errorf("the last pause is %s", gap)
		}
		time.Sleep(30 * time.Hour) // it is not counted again
		n.Tell(failure("b"))
		n.want("chat", "")
		if len(n.done) > 0 {
			t.Errorf("more is counted: %v", <-n.done)
		}
		n.end()
	})
}

// roundTrip is a transport without a network, for fake time.
type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// The oldest events are dropped, and the others keep their order.
func TestTooManyEvents(t *testing.T) {
	w := newWebhook(t)
	n := newTold(t, w)
	n.Use([]config.Webhook{w.config("chat")})

	for i := range maxQueued + 2 {
		n.Tell(failure(fmt.Sprint(i)))
	}
	n.want("chat", "its queue is full")
	n.want("chat", "its queue is full")

	n.start()
	for range maxQueued {
		n.want("chat", "")
	}
	received := strings.Fields(w.clusters())
	if len(received) != maxQueued {
		t.Fatalf("got %d events, want %d: %+v", len(received), maxQueued, received)
	}
	expect.Equal(t, "first event", received[0], "2")
	expect.Equal(t, "last event", received[maxQueued-1], fmt.Sprint(maxQueued+1))

	n.end()
	if c := strings.Count(n.log.String(), "an event was not sent to a webhook"); c != 2 {
		t.Errorf("logged %d times:\n%s", c, n.log.String())
	}
}

func TestConfigurationChanges(t *testing.T) {
	first, second := newWebhook(t), newWebhook(t)
	n := newTold(t, first, second)
	stays := first.config("stays")
	n.Use([]config.Webhook{stays, first.config("goes")})
	n.Tell(failure("a"))

	stays.URL = config.Secret(second.URL + secretPath)
	n.Use([]config.Webhook{stays, second.config("comes")})
	n.want("goes", "the webhook was removed from the configuration")

	n.Tell(failure("b"))
	n.start()
	for range 3 {
		if got := <-n.done; got.err != nil {
			t.Errorf("%+v", got)
		}
	}
	expect.Equal(t, "events at the old URL", first.clusters(), "")
	expect.Contains(t, second.clusters(), "a")
	expect.Equal(t, "events about b at the new URL", strings.Count(second.clusters(), "b"), 2)

	n.Use(nil) // while it runs
	n.Tell(failure("c"))
	n.Use([]config.Webhook{first.config("again")})
	n.Tell(failure("d"))
	n.want("again", "")
	if first.clusters() != "d" {
		t.Errorf("received: %q", first.clusters())
	}
}

// A webhook that was removed from the configuration is not tried again.
func TestWebhookRemovedDuringRetries(t *testing.T) {
	w := newWebhook(t, code(500))
	n := newTold(t, w)
	pausing := make(chan struct{})
	n.o.Sleep = func(ctx context.Context, _ time.Duration) error {
		close(pausing)
		<-ctx.Done()
		return ctx.Err()
	}
	n.Use([]config.Webhook{w.config("chat")})
	n.start()
	n.Tell(failure("a"))
	<-pausing
	n.Use(nil)
	n.want("chat", "the webhook was removed from the configuration")
	if got := w.clusters(); got != "a" {
		t.Errorf("received: %s", got)
	}
}

// At the end, there is one last attempt for each queued event, including one that pauses after a failure.
func TestLastAttempt(t *testing.T) {
	w := newWebhook(t, code(500), code(500))
	n := newTold(t, w)
	pausing := make(chan struct{})
	n.o.Sleep = func(ctx context.Context, _ time.Duration) error {
		close(pausing)
		<-ctx.Done()
		return ctx.Err()
	}

	n.Use([]config.Webhook{w.config("chat")})
	n.Tell(failure("a"))
	n.Tell(failure("b"))
	n.start()
	<-pausing

	n.end()
	n.want("chat", "it answered 500")
	n.want("chat", "")
	if got := w.clusters(); got != "a a b" {
		t.Errorf("received: %s", got)
	}
}

// If a job fails at once, the notifier may end before it has started to send.
func TestEndsBeforeStart(t *testing.T) {
	w := newWebhook(t)
	n := newTold(t, w)
	n.Use([]config.Webhook{w.config("chat")})
	n.Tell(failure("a"))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	n.Run(ctx, time.Minute)
	if got := w.clusters(); got != "a" {
		t.Errorf("received: %q", got)
	}
}

// A current attempt may continue for the grace period at the end, and no longer.
func TestGrace(t *testing.T) {
	asked := make(chan struct{})
	w := newWebhook(t, func(rw http.ResponseWriter, r *http.Request) { close(asked); hang(rw, r) }, hang)
	n := newTold(t, w)
	n.Use([]config.Webhook{w.config("chat")})
	n.Tell(failure("a"))
	n.Tell(failure("b"))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); n.Run(ctx, 50*time.Millisecond) }()
	<-asked
	cancel()
	<-ended
	n.want("chat", "this instance stopped before the server answered")
	n.want("chat", "this instance stopped before the server answered")
}

// Connections to a webhook that never answers are closed.
func TestUnansweredConnectionIsClosed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		c, err := l.Accept()
		cancel() // the try ends, while it still connects
		if err == nil {
			defer c.Close()
			_, err = io.Copy(io.Discard, c)
		}
		ended <- err
	}()

	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+l.Addr().String(), http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	if answer, err := newClient(time.Second).Do(r); err == nil {
		answer.Body.Close()
		t.Error("there was an answer")
	}

	select {
	case err := <-ended:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Error("the connection is still there")
	}
}

// Only the status matters: an endless answer is not read to its end.
func TestEndlessAnswer(t *testing.T) {
	ended := make(chan struct{})
	w := newWebhook(t, func(rw http.ResponseWriter, _ *http.Request) {
		defer close(ended)
		for part, err := make([]byte, maxResponseBytes), error(nil); err == nil; _, err = rw.Write(part) {
		}
	})
	n := newTold(t, w)
	n.Use([]config.Webhook{w.config("chat")})
	n.start()
	n.Tell(failure("a"))
	n.want("chat", "")
	<-ended
}

// The text for chat services is one line without control characters. The fields for scripts are unchanged.
func TestTextIsOneLineForPeople(t *testing.T) {
	w := newWebhook(t)
	n := newTold(t, w)
	n.Use([]config.Webhook{w.config("chat")})
	n.start()
	e := failure("a")
	e.Error = "m\u202e1 says \x1b[2J\ngone"
	e.Text = "a: snapshot failed: " + e.Error
	n.Tell(e)
	n.want("chat", "")
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := w.received[0]; got.Text != `a: snapshot failed: m\u202e1 says \x1b[2J\ngone` || got.Error != e.Error {
		t.Errorf("it was sent %+q", got)
	}
}
