package daemon

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status"
)

func (v view) captureProblem(c status.Coverage) problem {
	p := problem{delay: stallLimit, isSymptom: v.isDown() || v.hasNoStore(), Event: notify.Event{
		Kind: notify.Failure, Subject: notify.Capture, Since: c.Complete,
		Error: c.Err,
		Hint: advice.Lines(c.Hint,
			advice.Hintf("to test the store and the members, run on %s: %s", v.instance, advice.Command("etcdha daemon check"))),
		Text: fmt.Sprintf("%s: daemon %s has captured no changes to store %s", v.Name, v.instance, c.Store),
	}}

	if stopped := v.now.Sub(c.Complete); !c.Complete.IsZero() && stopped >= stallLimit {
		p.Text += " for " + status.Age(stopped)
		p.delay = settleDelay
	}
	if v.keepsFailing(c) {
		p.delay = 0
		p.isSymptom = v.isDown()
	}
	if c.Err != "" {
		p.Text += ": " + firstLine(c.Err)
	}

	if v.isUnreadable(c.Store) {
		p.reason = reasonStore
	}
	return p
}

func (v view) keepsFailing(c status.Coverage) bool { return v.isLasting(v.CaptureFailure(c.Store)) }

func (v view) isUnreadable(store string) bool {
	return slices.ContainsFunc(v.Stores, func(s status.Store) bool { return s.Name == store && s.Err != "" })
}
