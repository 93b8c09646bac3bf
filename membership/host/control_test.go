package host

import (
	"context"
	"testing"
	"time"
)

// lateRuntime reports a running container, whatever its process does.
type lateRuntime struct {
	manager
	started time.Time
}

func (r lateRuntime) state(context.Context) (state, error) {
	return state{exists: true, active: true, run: "container", since: r.started}, nil
}

func TestEndedEtcdDoesNotCountAsStarted(t *testing.T) {
	started := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, tt := range []struct {
		age            time.Duration
		evidence, want string
	}{
		{time.Second, "the db is locked", "etcd is not running yet"},
		{3 * time.Second, "the db is locked", ""},
		{3 * time.Second, "", "etcd is not running yet"},
		{time.Minute, "", ""}, // its db may be elsewhere
	} {
		c := &Control{Now: func() time.Time { return started.Add(tt.age) }}
		p := &Program{Name: "etcd", manager: lateRuntime{started: started}, isConclusive: true, evidence: func() string { return tt.evidence }}
		if got, err := c.startProbe(t.Context(), p, state{})(); got != tt.want || err != nil {
			t.Errorf("after %s with the sign %q: got %q, %v, want %q", tt.age, tt.evidence, got, err, tt.want)
		}
	}
}

func TestOnlyAHangingLearnerRestarts(t *testing.T) {
	const window, never = 5 * time.Second, time.Hour
	started := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, tt := range map[string]struct {
		data, reply   time.Duration // its age when it has its data, and when it first replies
		refuses, want bool
	}{
		"the snapshot had its name": {data: time.Second, reply: 11 * time.Second, want: true},
		"it serves":                 {data: time.Second, reply: time.Second},
		"etcd 3.5 refuses":          {data: time.Second, reply: time.Second, refuses: true},
		"a large db":                {data: time.Minute, reply: never},
	} {
		var age time.Duration
		c := &Control{Now: func() time.Time { return started.Add(age) }}
		p := &Program{manager: lateRuntime{started: started}, evidence: func() string { return "the db is locked" }}
		p.answers = func(context.Context) bool {
			if age < tt.reply {
				age += pollInterval
				return false
			}
			return !tt.refuses
		}
		got := c.hangsWithData(t.Context(), p, window, func(context.Context) bool { return age >= tt.data })
		if got != tt.want || age > window {
			t.Errorf("%s: got %t after %s, want %t", name, got, age, tt.want)
		}
	}
}
