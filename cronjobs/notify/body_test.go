package notify

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status/jobname"
)

// Text from outside stays text in the body for each service.
func TestTemplates(t *testing.T) {
	e := failure("a")
	e.Text, e.Hint = `a: "m1" <!channel> & [x](y)`, advice.Prose("one\ntwo")
	for template, want := range map[string][]string{
		"slack": {`{"mrkdwn":false,"text":"a: \"m1\" &lt;!channel&gt; &amp; [x](y)\nhint: one\ntwo"}`},
		"teams": {
			`"contentType":"application/vnd.microsoft.card.adaptive"`,
			`"text":"a: \"m1\" <!channel> & [x](y)","type":"TextRun"`,
			`"text":"hint: one\ntwo"`,
		},
		"alertmanager": {`"endsAt":"2026-03-09T12:00:00Z","labels":{"alertname":"EtcdhaEvent",` +
			`"cluster":"a","severity":"critical","subject":"snapshot"},"startsAt":"2026-03-01T12:00:00Z"`},
		`{"content": {{json .Error}}}`: {`{"content":"no member answers"}`},
	} {
		service := newWebhook(t)
		n, hook := newTold(t, service), service.config("service")
		hook.Template = template
		n.Use([]config.Webhook{hook})
		n.start()
		n.Tell(e)
		n.want("service", "")
		var body any
		if err := json.Unmarshal([]byte(service.bodies[0]), &body); err != nil {
			t.Fatalf("%s: %v", template, err)
		}
		var sorted strings.Builder
		encoder := json.NewEncoder(&sorted)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(body); err != nil {
			t.Fatal(err)
		}
		for _, part := range want {
			if !strings.Contains(sorted.String(), part) {
				t.Errorf("%s: %s does not have %s", template, sorted.String(), part)
			}
		}
	}
}

// A ping is sent although the instance ends right after the run. It is repeated for seconds only.
func TestPing(t *testing.T) {
	down := code(http.StatusBadGateway)
	for _, test := range []struct {
		answers  []http.HandlerFunc
		requests int
		logged   string
	}{
		{nil, 1, ""},
		{[]http.HandlerFunc{down, reset}, 3, ""},
		{[]http.HandlerFunc{down, down, down, down}, 4,
			`msg="cannot send a monitoring ping" cluster=a job=snapshot error="it answered 502"`},
		{[]http.HandlerFunc{code(http.StatusNotFound)}, 1, "it answered 404"},
	} {
		monitor := newWebhook(t, test.answers...)
		n := newTold(t, monitor)
		n.start()
		n.Ping("a", config.Job{Name: jobname.Prune})
		n.Ping("a", config.Job{Name: jobname.Snapshot, Ping: config.Secret(monitor.URL + secretPath + "?status=up")})
		n.end()
		if len(monitor.requests) != test.requests {
			t.Fatalf("got %d requests, want %d: %+v", len(monitor.requests), test.requests, monitor.requests)
		}
		expect.Equal(t, "method", monitor.requests[0].Method, http.MethodGet)
		expect.Equal(t, "URI", monitor.requests[0].RequestURI, secretPath+"?status=up")
		if test.logged == "" {
			expect.Equal(t, "log", n.log.String(), "")
		} else {
			expect.Contains(t, n.log.String(), test.logged)
		}
		if took := n.clock().Sub(noon); took > 10*time.Second {
			t.Errorf("the ping took %s, want at most 10s", took)
		}
	}
}
