package page_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

func TestHeadlineInTroubleIsOneShortSentence(t *testing.T) {
	want := map[string]string{
		"quorum lost": "quorum is lost",
		"member down": "etcd member m2 is down",
		"overdue":     "the backup is overdue",
	}
	for _, s := range statustest.Situations {
		if s.Level == status.Safe {
			continue
		}
		d := get(t, statustest.Fleet(s.Cluster("production")), "/")
		got := strings.TrimPrefix(text(first(d.Node, class("headline"))), s.Level.String()+" ")
		if len(got) > 64 {
			t.Errorf("%s: the headline %q has %d bytes, want at most 64", s.Name, got, len(got))
		}
		if len(strings.Fields(got)) < 3 {
			t.Errorf("%s: got the headline %q, want at least three words", s.Name, got)
		}
		if strings.ContainsAny(got, ".,:;") {
			t.Errorf("%s: got the headline %q, want no punctuation", s.Name, got)
		}
		if sentence, ok := want[s.Name]; ok && got != sentence {
			t.Errorf("%s is headed %q, want %q", s.Name, got, sentence)
		}
	}
}

func TestSurvivorDiffersFromDeadMembersInWordsAndShape(t *testing.T) {
	d := get(t, statustest.Fleet(statustest.In("quorum lost", "production")), "/")
	var cards, votes []string
	for card := range all(d.region("Members"), class("member")) {
		mark := first(card, class("mark"))
		cards = append(cards, attr(first(mark, element("use")), "href")+" "+text(mark))
	}
	if want := []string{"#i-warning running, no quorum", "#i-danger no answer", "#i-danger no answer"}; !slices.Equal(cards, want) {
		t.Errorf("the members are %q, want %q", cards, want)
	}
	for icon := range all(first(d.Node, class("votes")), element("svg")) {
		votes = append(votes, attr(icon, "aria-label"))
	}
	if want := []string{"m1: running, no quorum", "m2: no answer", "m3: no answer"}; !slices.Equal(votes, want) {
		t.Errorf("the votes are %q, want %q", votes, want)
	}
}

func TestNoRestoreIsPromisedFromAStoreThatHasJustFailed(t *testing.T) {
	for name, fail := range map[string]func(*status.Store){
		"gone":     func(s *status.Store) { s.Err = "no such directory" },
		"withheld": func(s *status.Store) { s.Withheld = status.Withheld{Err: "access denied", Since: s.Read} },
	} {
		c := statustest.Healthy("production")
		for i := range c.Stores {
			fail(&c.Stores[i])
		}

		facts := text(first(get(t, statustest.Fleet(c), "/").Node, class("verdict")))
		if !strings.Contains(facts, "no readable store has a backup") {
			t.Errorf("%s: the page says %q, want that no readable store has a backup", name, facts)
		}
	}
}
