package daemon

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/status"
)

func recovered(c *status.Cluster) { beginLineage(c, "8d1e2f3a4b5c6d7e") }

func TestAnAlertEndsAfterARecoveryOnNewHosts(t *testing.T) {
	for _, name := range []string{"cp1", "new1"} {
		for situation, events := range map[string][2]string{
			"quorum lost": {"cp1 emergency member", "cp1 recovery member"},
			"unreachable": {"cp1 failure danger", "cp1 recovery danger"},
			"data lost":   {"cp1 emergency data", "cp1 recovery data"},
			"job failing": {"cp1 failure prune", name + " recovery prune"},
		} {
			s, _, _, _ := newSite(t)
			s.change = in(situation)
			s.run(2*time.Minute, events[0])
			s.hosts, s.active, s.change = nil, name, recovered
			s.add(name, "4")
			s.add("new2", "5")
			s.run(90*time.Second, events[1])
			s.run(10 * time.Minute)
		}
	}
}

func TestAReplacedNodeEndsTheAlertOfItsPredecessor(t *testing.T) {
	s, cp1, _, _ := newSite(t)
	s.change = in("job failing")
	s.run(2*time.Minute, "cp1 failure prune")
	cp1.isDead, s.change = true, healthy
	s.add("cp1", "4")
	s.run(10*time.Minute, "cp1 recovery prune")
}

func TestARestoredCopyLeavesTheAlertsOfItsOriginal(t *testing.T) {
	s, cp1, _, _ := newSite(t)
	cp1.local = in("job failing")
	s.run(2*time.Minute, "cp1 failure prune")
	s.add("staging", "4").local = func(c *status.Cluster) {
		c.Active, c.Here = "staging", true
		recovered(c)
	}
	s.run(time.Hour)
	cp1.isDead = true
	s.change = func(c *status.Cluster) { c.Stores[0].Namesakes = []status.Namesake{{Lineage: lineageOf(c)}} }
	s.run(time.Hour, "staging notice backups")
}

func TestTheAlertOfARemovedNodeEndsSoon(t *testing.T) {
	s, _, _, cp3 := newSite(t)
	cp3.local = in("unreachable")
	s.run(time.Hour, "cp3 failure danger")
	cp3.isDead, s.change = true, func(c *status.Cluster) { c.Members = c.Members[:2] }
	s.run(90*time.Second, "cp3 recovery danger")
}

func TestTheAlertOfAResetNodeHidesNoOutage(t *testing.T) {
	for situation, event := range map[string]string{"quorum lost": "cp1 emergency member", "unreachable": "cp3 failure danger"} {
		s, cp1, cp2, cp3 := newSite(t)
		cp3.local = in("unreachable")
		s.run(time.Hour, "cp3 failure danger")
		cp1.local, cp2.local = in(situation), in(situation)
		s.run(10*time.Minute, event)
	}
}
