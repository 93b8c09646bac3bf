package daemon

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
)

const (
	// remindAfter is the time between two events for the same problem.
	remindAfter = 24 * time.Hour
	// forgetAfter is the age of its last event at which an alert leaves the record. Alertmanager has ended it by then.
	forgetAfter = 8 * remindAfter
	// keptEnded limits the alerts that stay in the record after their end, for instances and stores that have missed it.
	keptEnded = 32
)

// alert is one incident that the webhooks were told of. It is stored as JSON; see docs/store-format.md.
type alert struct {
	ID        string       `json:"id"`
	Version   int          `json:"version"` // grows with each change
	Since     time.Time    `json:"since"`
	Event     notify.Event `json:"event"`     // the last one
	Delivered bool         `json:"delivered"` // a webhook has accepted Event
	Reasons   []string     `json:"reasons"`   // of the problems that were sent

	// A problem may exist on one host only. So only the keeper ends an alert at once. Another instance first doubts it, and an instance
	// that still has the problem confirms it and becomes its keeper.
	Keeper    string    `json:"keeper"`
	Doubted   time.Time `json:"doubted,omitzero"`
	Confirmed time.Time `json:"confirmed,omitzero"`

	Witnesses []witness `json:"witnesses"`
}

func (a *alert) isOpen() bool {
	return a.Event.Kind != notify.Recovery && a.Event.Kind != notify.Notice
}

func (a *alert) topic() topic { return topicOf(a.Event) }

// replaces reports whether a is a later state than other.
func (a *alert) replaces(other *alert) bool {
	if a.isOpen() != other.isOpen() {
		return other.isOpen()
	}
	return a.Version > other.Version
}

// merge returns the latest state of each alert of two lists, without old alerts. Of equal versions, it takes the first.
func merge(first, second []alert, now time.Time) (all []alert) {
	for _, a := range slices.Concat(first, second) {
		switch i := slices.IndexFunc(all, func(known alert) bool { return known.ID == a.ID }); {
		case now.Sub(a.Event.Time) > forgetAfter:
		case i < 0:
			all = append(all, a)
		case a.replaces(&all[i]):
			all[i] = a
		}
	}
	slices.SortStableFunc(all, func(a, b alert) int { return b.Event.Time.Compare(a.Event.Time) })
	ended := 0
	return slices.DeleteFunc(all, func(a alert) bool {
		if !a.isOpen() {
			ended++
		}
		return !a.isOpen() && ended > keptEnded
	})
}

// hasNews reports whether a list has an alert, or a state of one, that an older list lacks.
func hasNews(list, older []alert) bool {
	return slices.ContainsFunc(list, func(a alert) bool {
		return !slices.ContainsFunc(older, func(old alert) bool { return old.ID == a.ID && !a.replaces(&old) })
	})
}
