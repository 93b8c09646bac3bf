package notify

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/etcdha/etcdha/internal/payload"
)

// These durations say how long an alert stays active unless another event renews it.
const (
	// shortAlert is the lifetime of an alert for a one-time notice, which no recovery event ever resolves. It is also the
	// lifetime of alerts with the subject Election or Danger, whose events are repeated daily.
	shortAlert = 25 * time.Hour

	// testAlert applies to test events. It is longer than the time that Alertmanager waits to group alerts.
	testAlert = 10 * time.Minute

	// longAlert applies to all other alerts. It is longer than the interval between two runs of a weekly job.
	longAlert = 8 * 24 * time.Hour
)

// body returns the request body for the event. It renders the template, or encodes the event as JSON if template is empty.
func (e Event) body(template string) ([]byte, error) {
	if template == "" {
		return json.Marshal(e)
	}

	d := payload.Data{
		Kind: string(e.Kind), Instance: e.Instance, Cluster: e.Cluster, Job: e.Job, Subject: cmp.Or(string(e.Subject), e.Job),
		Text: e.Text, Error: e.Error, Hint: e.Hint.Text, Time: e.Time, Since: e.Time, Until: e.Time.Add(longAlert),
	}
	if !e.Since.IsZero() && e.Since.Before(e.Time) { // Since may come from another host's clock
		d.Since = e.Since
	}

	switch {
	case e.Kind == Recovery:
		d.Until = e.Time
	case e.Subject == Test:
		d.Until = e.Time.Add(testAlert)
	case e.Kind == Notice || e.Subject == Election || e.Subject == Danger:
		d.Until = e.Time.Add(shortAlert)
	}

	return payload.Render(template, d)
}
