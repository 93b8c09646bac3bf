package daemon

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/advice"
)

const (
	// remindAfter is how long a problem lasts before its event is sent again.
	remindAfter = 24 * time.Hour

	// forgetAfter is how long an alert stays stored after its last event. By then, Alertmanager has already expired the alert.
	forgetAfter = 8 * remindAfter

	// keptEnded is the maximum number of ended alerts that stay stored. An ended alert is not deleted at once, because some
	// daemons and stores may still have an outdated copy in which it is open.
	keptEnded = 32
)

// alert is one incident that was reported to the webhooks. It is stored as JSON; see docs/store-format.md.
type alert struct {
	ID        string       `json:"id"`
	Version   int          `json:"version"` // grows with each change
	Since     time.Time    `json:"since"`
	Event     notify.Event `json:"event"`     // the latest event of the incident
	Delivered bool         `json:"delivered"` // a webhook has accepted Event
	Reasons   []string     `json:"reasons"`   // the reason of each problem that was sent

	// Keeper names the daemon that last sent or confirmed the alert. Only that daemon may end the alert immediately, because a
	// problem may be visible on one host only.
	//
	// Any other daemon that wants to end the alert first sets Doubted, to ask for a confirmation. If a daemon still
	// sees the problem, it sets Confirmed and becomes the keeper.
	Keeper    string    `json:"keeper"`
	Doubted   time.Time `json:"doubted,omitzero"`
	Confirmed time.Time `json:"confirmed,omitzero"`

	Witnesses []witness `json:"witnesses"`
}

// alertFields is an [alert] without its JSON methods.
type alertFields alert

// storedAlert is the JSON form of an [alert]. Another daemon may send the event, and needs its commands to select the cluster in them.
type storedAlert struct {
	alertFields
	Commands []advice.Command `json:"commands,omitempty"`
}

// MarshalJSON encodes the alert with the commands of its event's hint.
func (a alert) MarshalJSON() ([]byte, error) {
	return json.Marshal(storedAlert{alertFields(a), a.Event.Hint.Commands})
}

// UnmarshalJSON decodes an alert. An alert of an older version has no commands.
func (a *alert) UnmarshalJSON(data []byte) error {
	var stored storedAlert
	if err := json.Unmarshal(data, &stored); err != nil {
		return err
	}

	*a = alert(stored.alertFields)
	a.Event.Hint.Commands = stored.Commands
	return nil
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

// merge combines two lists of alerts and keeps the latest state of each alert. If two states have the same version, the first
// list wins. Old alerts are dropped.
func merge(first, second []alert, now time.Time) (all []alert) {
	for _, a := range slices.Concat(first, second) {
		i := slices.IndexFunc(all, func(known alert) bool { return known.ID == a.ID })
		switch {
		case now.Sub(a.Event.Time) > forgetAfter:
		case i < 0:
			all = append(all, a)
		case a.replaces(&all[i]):
			all[i] = a
		}
	}

	// Of the alerts that have ended, keep only the newest.
	slices.SortStableFunc(all, func(a, b alert) int { return b.Event.Time.Compare(a.Event.Time) })
	ended := 0
	return slices.DeleteFunc(all, func(a alert) bool {
		if !a.isOpen() {
			ended++
		}
		return !a.isOpen() && ended > keptEnded
	})
}

// hasNews reports whether list contains an alert that is missing or outdated in the older list.
func hasNews(list, older []alert) bool {
	return slices.ContainsFunc(list, func(a alert) bool {
		return !slices.ContainsFunc(older, func(old alert) bool { return old.ID == a.ID && !a.replaces(&old) })
	})
}
