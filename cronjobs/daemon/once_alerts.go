package daemon

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/fail"
)

// deliver implements [cronjobs.Options.Deliver].
func (s *Service) deliver(e notify.Event) bool { return s.notify.Deliver(e, LastWords) }

// ReportNotRun tells the webhooks that a single run could not start because [New] failed, for example on a missing secret.
//
// It sends nothing if the configuration itself is invalid. It skips each webhook whose own secrets are missing.
func ReportNotRun(o Options, cause error) {
	limited := &fileReader{now: o.Jobs.Now}
	f, err := config.Read(o.Config, config.Options{ReadConfig: limited.read, ReadFile: limited.read, Run: o.Single}.OrPlaceholders())
	if err != nil {
		return
	}

	notifier := notify.New(notify.Options{Now: o.Jobs.Now, Log: o.Jobs.Log})
	notifier.Use(slices.DeleteFunc(f.Webhooks, lacksSecret))

	var sending fail.Group
	for _, c := range f.Clusters {
		e := notify.NotRun(c.Name, string(o.Single.Job), cause)
		e.Time = o.Jobs.Now()
		e.Instance = o.Jobs.Instance
		sending.Go(func() { notifier.Deliver(e, LastWords) })
	}
	sending.Wait()
}

func lacksSecret(w config.Webhook) bool {
	for _, value := range w.Headers {
		if strings.Contains(value.Reveal(), config.Placeholder) {
			return true
		}
	}
	return strings.Contains(w.URL.Reveal(), config.Placeholder)
}
