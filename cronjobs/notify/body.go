package notify

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/etcdha/etcdha/internal/payload"
)

// Alerts end after these times unless another event renews them.
const (
	// shortAlert is for a notice, which has no recovery, and for the election and a danger, which are repeated daily.
	shortAlert = 25 * time.Hour
	// testAlert outlasts the time for which Alertmanager groups alerts.
	testAlert = 10 * time.Minute
	// longAlert outlasts the pause between two runs of a weekly job.
	longAlert = 8 * 24 * time.Hour
)

// body returns the JSON of the event, or what a template makes of it.
func (e Event) body(template string) ([]byte, error) {
	if template == "" {
		return json.Marshal(e)
	}
	d := payload.Data{
		Kind: string(e.Kind), Instance: e.Instance, Cluster: e.Cluster, Job: e.Job, Subject: cmp.Or(string(e.Subject), e.Job),
		Text: e.Text, Error: e.Error, Hint: e.Hint, Time: e.Time, Since: e.Time, Until: e.Time.Add(longAlert),
	}
	if !e.Since.IsZero() && e.Since.Before(e.Time) { // it can be from the clock of another host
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
