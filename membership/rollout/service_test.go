package rollout

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestAHostWithoutTheServiceBlocksNoLaterChange(t *testing.T) {
	for _, next := range []string{"add m5", "remove m3", "replace m3 m5"} {
		s := newSite(t, three)
		s.host("m4").refusesService = true
		for range 2 {
			_, err := s.do("add m4")
			expect.Contains(t, err, "set up the etcdha service on m4: a file is missing")
		}

		expect.Contains(t, advice.Lines(s.must(next).left...), "m4 takes no backups", "etcdha init --hosts 192.0.2.4")
		if len(s.unfinished()) > 0 {
			t.Errorf("%s leaves %v", next, s.unfinished())
		}
	}
}

func TestTheLastServiceStaysIfItsSuccessorFails(t *testing.T) {
	s := newSite(t, "m1 leader")
	s.host("m4").refusesService = true
	for range 2 {
		_, err := s.do("replace m1 m4")
		expect.Contains(t, err, "cannot prepare the removal of m1: set up the etcdha service")
	}

	expect.Contains(t, s.host("m1").state(), "service=true secrets=true")
}

func TestTheKeyThatNewBackupsLackIsNamed(t *testing.T) {
	s := newSite(t, three)
	s.host("m1").keptCAKey = "/pki/ca-key.pem"

	c := s.must("add m4")
	for _, lines := range [][]advice.Hint{c.work.Warnings, c.left} {
		expect.Contains(t, advice.Lines(lines...), "its backups will lack it: copy /pki/ca-key.pem of m1 there")
	}
}

// The change itself creates the certificate, so only the other path is needed beforehand.
func TestAMissingPathOfTheBackupsIsNamedBeforeTheChange(t *testing.T) {
	s := newSite(t, three)
	s.host("m1").keptPaths = []string{"/pki", "/etc/app/key.pem"}
	s.host("m4").missingPaths = s.host("m1").keptPaths
	before := s.state()

	_, err := s.do("add m4")
	expect.Contains(t, err, "m4 lacks /etc/app/key.pem, which")
	s.isAt(before)

	s.host("m4").missingPaths = []string{"/pki"}
	s.must("add m4")
}

func TestAMissingPathDoesNotKeepADeadMemberFromBeingReplaced(t *testing.T) {
	s := newSite(t, oneDead)
	s.host("m1").keptPaths = []string{"/etc/app/key.pem"}
	s.host("m4").missingPaths = s.host("m1").keptPaths

	expect.Contains(t, s.must("replace m3 m4 --gone=m3").work.Warnings, "m4 lacks /etc/app/key.pem")
}

// The etcd of m3 was started by hand, as with docker run.
func TestARemovedHostWithoutAUnitLosesTheService(t *testing.T) {
	s := newSite(t, three)
	s.host("m3").flags = nil
	s.host("m3").owner = datadir.Owner{}

	s.must("remove m3")

	expect.Contains(t, s.host("m3").state(), "service=false secrets=false")
}

// Without a unit or a running member, nothing shows that the host's service belongs to this cluster.
func TestTheServiceOfAStoppedHostWithoutAUnitIsNamed(t *testing.T) {
	s := newSite(t, oneDead)
	s.host("m3").isDown = false
	s.host("m3").flags = nil
	s.host("m3").owner = datadir.Owner{}

	c := s.must("remove m3")

	expect.Contains(t, s.host("m3").state(), "service=true secrets=true")
	expect.Contains(t, advice.Lines(c.left...), "m3 still has the etcdha service and its secrets")
}

func TestTheThirdNodeSchedulesTheAudit(t *testing.T) {
	for _, c := range []struct {
		cluster, line string
		isScheduled   bool
	}{
		{"m1 leader", "add m4 m5 --control-plane", true},
		{"m1 leader\nm2", "add m4 --control-plane", true},
		{"m1 leader", "add m4 --control-plane", false},
		{"m1 leader\nm2", "replace m2 m4 --control-plane", false},
		{"m1 leader\nm2\nm3", "replace m2 m4 --control-plane", false},
		{"m1 leader\nm2\nm3", "add m4 m5 --control-plane", false},
		{"m1 leader", "add m4 m5", false}, // only etcd grows
	} {
		s := newSite(t, c.cluster)
		if strings.Contains(c.line, "--control-plane") {
			s = s.stacked()
		}
		s.host("m1").hasPostponedAudit = true

		plan := fmt.Sprint(s.must(c.line).work.Lines)

		expect.Equal(t, c.line+": is in the plan", strings.Contains(plan, "schedule the daily audit"), c.isScheduled)
		expect.Equal(t, c.line+": is scheduled", !s.host("m1").hasPostponedAudit, c.isScheduled)
	}
}

func TestAResumedChangeSchedulesTheAuditOnlyIfItGrowsToThreeNodes(t *testing.T) {
	for _, c := range []struct {
		cluster, line string
		isScheduled   bool
	}{
		{"m1 leader", "add m4 m5 --control-plane", true},
		{"m1 leader\nm2\nm3", "replace m2 m4 --control-plane", false},
	} {
		for dies := 1; ; dies += 3 {
			s := newSite(t, c.cluster).stacked()
			s.host("m1").hasPostponedAudit = true
			if s.newCommand(dies).run(c.line) == nil {
				break
			}

			s.must(c.line)

			expect.Equal(t, fmt.Sprintf("%s, ended at call %d", c.line, dies), !s.host("m1").hasPostponedAudit, c.isScheduled)
		}
	}
}
