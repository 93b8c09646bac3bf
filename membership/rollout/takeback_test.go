package rollout

import (
	"errors"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The end is that of another line, or the start. A kill during the way back leaves the line that finishes it.
func TestAnEtcdThatExitsIsTakenBack(t *testing.T) {
	withOwnUnit := func(s *site) {
		s.host("m4").flags = []string{"--name=m4", "--initial-advertise-peer-urls=https://192.0.2.4:2380"}
	}
	forEach(t, map[string]drama{
		"add":                  {cluster: three, line: "add m4 m5"},
		"add the second":       {cluster: three, line: "add m5 m4", halfway: "add m5"},
		"with its own unit":    {cluster: three, line: "add m4", prepare: withOwnUnit},
		"replace":              {cluster: three, line: "replace m3 m4"},
		"replace the only one": {cluster: "m1 leader", line: "replace m1 m4"},
		"replace a dead one":   {cluster: oneDead, line: "replace m3 m4 --gone=m3", halfway: "remove m3 --gone=m3"},
	}, func(t *testing.T, d drama) {
		other := d.newSite(t)
		start := other.state()
		if d.halfway != "" {
			other.must(d.halfway)
		}
		for dies, isKilled := 1, true; isKilled && !t.Failed(); dies++ {
			s := d.newSite(t)
			s.host("m4").failsToStart = true
			c := s.newCommand(dies)
			err := c.run(d.line)
			if isKilled = c.calls == dies; isKilled && len(s.unfinished()) > 0 {
				_, err = s.do(s.unfinished()[0].Continue)
			}
			if !isKilled && !errors.Is(err, ErrTakenBack) {
				t.Errorf("error %v", err)
			}
			if isKilled && s.state() == start {
				continue
			}
			if s.isAt(other.state()); t.Failed() {
				t.Logf("killed after call %d; error %v", dies, err)
			}
		}
	})
}

func TestAFirewallIsFoundBeforeAnyChange(t *testing.T) {
	for _, name := range []string{"m2", "m4"} {
		s := newSite(t, three)
		start := s.state()
		s.host(name).hasFirewall = true
		_, err := s.do("add m4")
		expect.Contains(t, err, "cannot connect to "+s.host(name).peerURL())
		s.isAt(start)
	}
}

func TestAMemberBehindAFirewallCanBeReplaced(t *testing.T) {
	s := newSite(t, three)
	s.host("m3").hasFirewall = true
	s.must("replace m3 m4")
	expect.Contains(t, s.state(), servers(1, 2, 4))
}

func TestAMemberAtLocalhostGetsTheCommandsForARealAddress(t *testing.T) {
	s := newSite(t, "m1 leader peer=http://localhost:2380 client=https://192.0.2.1:2379")
	_, err := s.do("add m2")
	expect.Contains(t, fail.Hint(err), "\netcdha member update m1 --peer-urls=http://192.0.2.1:2380\n",
		"etcdha member restart m1 --ssh --set listen-peer-urls=http://192.0.2.1:2380 ")
}
