package fleet

import (
	"errors"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/recovery"
)

func reached(v *recovery.View) (names []string) {
	for _, h := range v.Hosts {
		names = append(names, h.Name)
	}
	return names
}

// The other hosts get the user of the named one. They get its port only if the usual port is closed.
func TestOneHostLeadsToTheOthers(t *testing.T) {
	s := newSite(t)
	s.nodes[0].logins = []string{"-l admin 192.0.2.1"}
	s.nodes[1].logins = []string{"-l admin -p 2222 192.0.2.2"}
	s.nodes[2].logins = []string{"-l admin -p 2222 192.0.2.3"}
	expect.NoError(t, s.connect("admin@192.0.2.3:2222"))
	v := s.observe()
	expect.Equal(t, "hosts", reached(v), []string{"cp1", "cp2", "cp3"})
	expect.Contains(t, v.Diagnosis(), "the data is intact on 3 of 3 members")
	for _, h := range v.Hosts {
		expect.Equal(t, h.Name+" is named", h.Named, h.Name == "cp3")
	}
	s.with(func() { expect.Equal(t, "logins", len(s.logins), 4) })
}

// ssh knows cp2 only by its name. The name cp3 means another host to it, which must get no secrets.
func TestAHostIsReachedByTheNameOfItsMember(t *testing.T) {
	s := newSite(t)
	stranger := &node{Host: recovery.Host{Name: "stranger", Addresses: []string{"198.51.100.3"}}, logins: []string{"cp3"}}
	s.nodes[1].logins, s.nodes[2].logins, s.nodes = []string{"cp2"}, nil, append(s.nodes, stranger)
	expect.NoError(t, s.connect("192.0.2.1"))
	expect.Equal(t, "hosts", reached(s.observe()), []string{"cp1", "cp2"})
	expect.Equal(t, "commands on the stranger", s.ran(stranger, ""), []string{"etcdha member step look"})
}

func TestAHostWithTwoNamesCountsOnce(t *testing.T) {
	s := newSite(t)
	s.nodes[0].logins = []string{"192.0.2.1", "198.51.100.1"}
	s.Target = []membership.TargetMember{{Name: "cp1", PeerURLs: s.nodes[0].Etcd.PeerURLs}}
	expect.NoError(t, s.connect("198.51.100.1"))
	v := s.observe()
	expect.Equal(t, "hosts", reached(v), []string{"cp1", "cp2", "cp3"})
	expect.Contains(t, v.Hosts[0].Aliases, "192.0.2.1", "198.51.100.1")
}

func TestHostLockedByAnotherCommandIsRefused(t *testing.T) {
	s := newSite(t)
	s.nodes[1].holder = &remote.Holder{Operator: "bob", Since: noon.Add(-time.Minute), Command: "etcdha member add"}
	expect.NoError(t, s.connect("192.0.2.1"))
	_, err := s.Observe(t.Context())
	expect.Equal(t, "unsafe", errors.Is(err, fail.ErrUnsafe), true)
	expect.Contains(t, err, "another etcdha is changing 192.0.2.2: etcdha member add, which bob started at ", "11:59:00 UTC")
	expect.Equal(t, "commands on cp2", s.ran(s.nodes[1], ""), nil)
}

func TestAGoneHostGetsNoLogin(t *testing.T) {
	s := newSite(t)
	s.Gone = []string{"cp3"}
	expect.NoError(t, s.connect("192.0.2.1"))
	expect.Contains(t, s.observe().Table(), "declared gone")
	s.with(func() { expect.Equal(t, "logins", s.logins, []string{"192.0.2.1", "192.0.2.2"}) })
}

func TestHostsAreLostOneByOne(t *testing.T) {
	s := newSite(t)
	s.nodes[2].logins = nil
	expect.NoError(t, s.connect("192.0.2.1"))
	expect.Contains(t, s.observe().Faults(), "cp3", "no login: Connection refused")

	s.with(func() { s.nodes[1].conn.Close() })
	v := s.observe()
	expect.Equal(t, "hosts", reached(v), []string{"cp1"})
	expect.Contains(t, v.Faults(), "cp2", "the connection is lost")

	s.with(func() { s.nodes[0].conn.Close() })
	_, err := s.Observe(t.Context())
	expect.Contains(t, err, "no host answers")
}

func TestAnOldReportDoesNotReplaceAFailedOne(t *testing.T) {
	s := newSite(t)
	expect.NoError(t, s.connect("192.0.2.1"))
	s.observe()
	s.with(func() {
		s.nodes[1].answers = map[string]remote.Result{"etcdha recover look": {Failure: &remote.Failure{Message: "out of memory"}}}
	})
	_, err := s.Observe(t.Context())
	expect.Contains(t, err, "observe cp2: out of memory")
}

func TestOnlyStepsThatNeedTheStoreGetItsCredentials(t *testing.T) {
	s := newSite(t)
	expect.NoError(t, s.connect("192.0.2.1"))
	cp2 := s.observe().Hosts[1]
	commands := func(h *recovery.Host) []remote.Command { return []remote.Command{{Args: []string{"step", h.Name}}} }
	for _, kind := range []recovery.Kind{recovery.Restore, recovery.AwaitEtcd} {
		_, err := s.Run(t.Context(), &recovery.Step{Kind: kind, Commands: commands}, cp2, time.Minute)
		expect.NoError(t, err)
	}
	expect.Equal(t, "steps on cp2", s.ran(s.nodes[1], "step"), []string{"step cp2 +store", "step cp2"})
}

func TestOnlyTheReportAfterARestoreTrustsTheData(t *testing.T) {
	s := newSite(t)
	s.nodes[1].answers = map[string]remote.Result{"step": {Failure: &remote.Failure{Message: "no space left on device"}}}
	expect.NoError(t, s.connect("192.0.2.1"))
	hosts := s.observe().Hosts
	commands := func(*recovery.Host) []remote.Command { return []remote.Command{{Args: []string{"step"}}} }
	for i, kind := range []recovery.Kind{recovery.Restore, recovery.Restore, recovery.StopEtcd} {
		_, err := s.Run(t.Context(), &recovery.Step{Kind: kind, Commands: commands}, hosts[i], time.Minute)
		expect.Equal(t, "the step fails", err != nil, i == 1)
	}
	s.observe()
	s.observe()
	for i, want := range []int{1, 0, 0} {
		expect.Equal(t, "such reports of "+hosts[i].Name, len(s.ran(s.nodes[i], "trust")), want)
	}
}

func TestOneHostWithRoomKeepsTheRoster(t *testing.T) {
	s := newSite(t)
	cp3 := s.nodes[2]
	s.nodes[0].isFull, s.nodes[1].isFull = true, true
	expect.NoError(t, s.connect("192.0.2.1"))
	s.observe()
	roster := &recovery.Roster{Cluster: 7}
	expect.NoError(t, s.SetRoster(t.Context(), roster))
	s.with(func() {
		expect.Contains(t, cp3.files[recovery.RosterFile], `"cluster":7`)
		cp3.isFull = true
	})
	expect.Contains(t, s.SetRoster(t.Context(), roster), "no space left")
	expect.NoError(t, s.SetRoster(t.Context(), nil))
	expect.Equal(t, "commands", s.ran(cp3, "roster"), []string{"chmod 644 " + recovery.RosterFile, "rm -f " + recovery.RosterFile})
}
