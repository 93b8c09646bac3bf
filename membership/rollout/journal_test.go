package rollout

import (
	"encoding/json"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
)

// withJournal returns a rollout of the voter h1 and a learner on h2 that has never started, after it has read a journal.
func withJournal(t *testing.T, text string) *Rollout {
	r := &Rollout{typed: make(map[string]string), seen: &membership.Observation{Members: []membership.Member{
		{Listed: membership.Listed{ID: 1, Name: "h1", PeerURLs: []string{"https://192.0.2.1:2380"}}},
		{Listed: membership.Listed{ID: 2, PeerURLs: []string{"https://192.0.2.2:2380"}, Learner: true}},
	}}}
	expect.NoError(t, json.Unmarshal([]byte(text), &r.journal))
	r.distrustJournal()
	return r
}

func TestTheJournalLeadsOnlyToMembers(t *testing.T) {
	r := withJournal(t, `{"departures": [null], "arrivals": [null,
		{"name": "h3", "peerURLs": ["https://192.0.2.3:2380"]},
		{"name": "h3", "peerURLs": ["https://192.0.2.3:2380", "https://192.0.2.1:2380"]},
		{"name": "h3", "peerURLs": ["https://192.0.2.1:2380"], "ssh": "h3"},
		{"name": "h2", "peerURLs": ["https://192.0.2.2:2380"], "ssh": "admin@h2:2222"}]}`)
	got, err := json.Marshal(r.journal)
	expect.NoError(t, err)
	expect.Contains(t, string(got), `"arrivals":[{"name":"h1","peerURLs":["https://192.0.2.1:2380"]},`+
		`{"name":"h2","peerURLs":["https://192.0.2.2:2380"],"ssh":"admin@h2:2222"}],"departures":[]`)
}

func TestAFailedAdditionIsGivenUpByItsName(t *testing.T) {
	r := withJournal(t, `{"arrivals": [{"name": "h2", "peerURLs": ["https://192.0.2.2:2380"]}]}`)
	if name, isRemoved := r.leaver("admin@h2"); name != "2" || isRemoved {
		t.Errorf("h2 is member %q, removed: %t", name, isRemoved)
	}
}
