package rollout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func (s *site) forge(arrivals, departures string) {
	s.journal = fmt.Appendf(nil, `{"clusterID": "%d", "arrivals": [%s], "departures": [%s]}`, s.id, arrivals, departures)
}

func (h *fakeHost) hasRun(text string) bool {
	return slices.ContainsFunc(h.ran, func(line string) bool { return strings.Contains(line, text) })
}

func TestAHostInTheJournalGetsNoServiceUnlessItHasAMember(t *testing.T) {
	s := newSite(t, three)
	s.forge(`null, {"name": "m5", "peerURLs": ["https://192.0.2.5:2380"]},
		{"name": "m5", "peerURLs": ["https://192.0.2.5:2380", "https://192.0.2.2:2380"]}`, "null")
	s.must("add m4")
	expect.Contains(t, s.state(), "m4 "+withMember, "m5 "+bare)
}

func TestTheJournalCannotChooseTheUserOfALogin(t *testing.T) {
	s := newSite(t, three)
	s.forge(`{"name": "m2", "peerURLs": ["https://192.0.2.2:2380"], "ssh": "mallory@192.0.2.2"}`,
		`{"name": "mallory@m5", "id": 5, "peerURLs": ["https://192.0.2.5:2380"], "ssh": "mallory@m5"}`)
	s.must("add m4")
	for _, h := range s.hosts {
		if h.hasRun("mallory:") {
			t.Errorf("%s has run %q", h.name, h.ran)
		}
	}
}

func TestAHostInTheJournalCannotPoseAsTheModel(t *testing.T) {
	s := newSite(t, three)
	s.host("m5").claims = []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"}
	s.forge("", `{"name": "m5", "id": 5, "peerURLs": ["https://192.0.2.5:2380"]}`)
	if s.must("replace m3 m4"); s.host("m5").hasRun("describe") || !s.host("m3").hasRun("retire") {
		t.Errorf("m5 has run %q", s.host("m5").ran)
	}
}

func TestInvalidJournalHasAHintToDeleteIt(t *testing.T) {
	s := newSite(t, three)
	s.journal = []byte("<html>")
	_, err := s.do("add m4")
	expect.Contains(t, fail.Hint(err), "etcdctl del etcdha/rollout")
}

// failedAdd leaves m2 as a learner that has not started, and m3 prepared.
func failedAdd(t *testing.T, before func(*site)) (s *site, start string) {
	s = newSite(t, "m1 leader")
	before(s)
	start, s.host("m2").failsToStart, s.leavesFailure = s.state(), true, true
	_, err := s.do("add m2 m3")
	expect.Contains(t, err, "etcd has exited")
	expect.Contains(t, s.host("m3").state(), "unit=true")
	return s, start
}

func TestRemovingAFailedLearnerCleansUpTheOtherPreparedHosts(t *testing.T) {
	s, start := failedAdd(t, func(*site) {})
	expect.Contains(t, s.must("remove m2").work.Lines, "take back what was prepared for m3")
	s.isAt(start)
}

func TestAPreparedHostKeepsItsOwnUnit(t *testing.T) {
	s, start := failedAdd(t, func(s *site) {
		s.host("m3").flags = []string{"--name=m3", "--initial-advertise-peer-urls=https://192.0.2.3:2380"}
	})
	s.must("remove m2 m3")
	s.isAt(start)
}

func TestAPreparedHostThatIsDownHoldsUpNothing(t *testing.T) {
	s, _ := failedAdd(t, func(*site) {})
	s.host("m3").isDown = true
	expect.Contains(t, s.must("remove m2").left, "if m3 returns, remove the unit")
	expect.Contains(t, s.state(), "m2 "+bare, `journal ""`)
}

func TestALockedHostNamesItsCommandAndIsNotGivenUp(t *testing.T) {
	s := newSite(t, oneDead)
	m3 := s.host("m3")
	m3.isDown, m3.holder = false, &remote.Holder{Operator: "bob", Since: s.Now(), Command: "etcdha recover"}
	start := s.state()
	_, err := s.do("remove m3")
	expect.Contains(t, err, "another etcdha is changing m3: etcdha recover, which bob started")
	s.isAt(start)
}

func TestARenewalForSomeMembersListsTheOtherCertificates(t *testing.T) {
	s := newSite(t, three)
	expect.Contains(t, s.must("restart admin@m2 --renew-certificates").left, "/pki/m3.crt on m3 is not renewed", "/pki/m9.crt on m9")
	if s.must("restart admin@m1 m2 m3 --renew-certificates"); !s.host("m9").isRenewed {
		t.Error("naming all members has left out the apiserver")
	}
}
