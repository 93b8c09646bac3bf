package daemon

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestAlertSelectsOneOfSeveralClusters(t *testing.T) {
	hints := make(chan string, 1)
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var e notify.Event
		_ = json.NewDecoder(r.Body).Decode(&e) // the hint is then empty
		hints <- e.Hint.Text
	}))
	defer webhook.Close()

	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	content := fmt.Sprintf("webhooks: [{name: hook, url: %q}]\nstores: {local: {url: backups}}\nclusters:\n", webhook.URL)
	for _, c := range []struct{ name, want string }{
		{"a", "etcdha snapshot list"},
		{"b", "etcdha snapshot list --config " + file + " --cluster b"},
	} {
		content += "- {name: " + c.name + ", endpoints: ['http://127.0.0.1:1'], tls: {insecureTransport: true}, " +
			"stores: [local], jobs: {verify: {schedule: '@daily'}}}\n"
		expect.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		s, err := New(Options{
			Config:   file,
			Jobs:     jobs.Options{Instance: "cp1", Stores: jobs.NewStores(), Now: time.Now, Log: slog.New(slog.DiscardHandler)},
			Election: Election{election.DefaultLeaseDuration, election.DefaultRenewDeadline, election.DefaultRetryPeriod},
		})
		expect.NoError(t, err)

		if !s.deliver(notify.Event{Kind: notify.Failure, Cluster: c.name, Hint: advice.Command("etcdha snapshot list").Hint()}) {
			t.Fatal("the alert was not delivered")
		}
		expect.Equal(t, "the hint for "+c.name, <-hints, c.want)
	}
}

// A daemon may send an event that another daemon has stored.
func TestStoredAlertKeepsItsCommands(t *testing.T) {
	hint := advice.Hintf("run %s now", advice.Command("etcdha snapshot list"))
	written := alert{ID: "a", Event: notify.Event{Kind: notify.Failure, Hint: hint}}
	encoded, err := json.Marshal([]alert{written})
	expect.NoError(t, err)

	var read []alert
	expect.NoError(t, json.Unmarshal(encoded, &read))

	if !reflect.DeepEqual(read, []alert{written}) {
		t.Errorf("got %#v, want %#v", read, written)
	}
}

func TestAlertOfAnOlderVersionOpens(t *testing.T) {
	var read alert
	expect.NoError(t, json.Unmarshal([]byte(`{"id": "a", "event": {"hint": "run etcdha status"}}`), &read))
	expect.Equal(t, "hint", read.Event.Hint.Text, "run etcdha status")
}
