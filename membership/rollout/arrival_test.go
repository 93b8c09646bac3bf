package rollout

import (
	"context"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// withModel returns a rollout whose only member has a DNS name in its URLs, and a new member.
func withModel(t *testing.T, flags ...string) (*Rollout, *arrival) {
	r, h := onOneHost(t)
	r.seen.Members = []membership.Member{{Listed: membership.Listed{
		Name: "m1", PeerURLs: []string{"https://one.example:2380"}, ClientURLs: []string{"https://one.example:2379"},
	}}}
	r.model = &model{Model: provision.Model{Flags: flags}, host: h, member: &r.seen.Members[0]}
	a := &arrival{place: place{Place: unfinished.Place{Name: "m2", PeerURLs: []string{"https://192.0.2.2:2380"}}, host: h}}
	r.journal.Arrivals = []*arrival{a}
	return r, a
}

func TestAutoTLSIsRefusedWithTheFlagThatWorks(t *testing.T) {
	r, a := withModel(t, "--auto-tls=true")
	err := r.checkArrival(t.Context(), a, new(Work))
	expect.Contains(t, err, "--auto-tls")
	expect.Contains(t, fail.Hint(err), "--insecure-skip-tls-verify")
}

func TestAddressBehindTheNameOfAMemberIsNotShared(t *testing.T) {
	before := host.LookupHost
	t.Cleanup(func() { host.LookupHost = before })
	flags := []string{"--cert-file=/server.crt"}
	r, a := withModel(t, flags...)
	host.LookupHost = func(context.Context, string) ([]string, error) { return []string{"192.0.2.1"}, nil }
	r.model.Public = map[string][]byte{"cert-file": certificateUntil(t, r.Now()), "trusted-ca-file": []byte("CA")}

	c := r.memberWith(t.Context(), a, r.model.Model, provision.Setup{Flags: flags}).Certificates[0]
	if !slices.Contains(c.Others, "192.0.2.1") {
		t.Errorf("the addresses of other members are %q", c.Others)
	}
}

func TestACloneOfAMemberIsANewHost(t *testing.T) {
	for _, line := range []string{"add m4", "replace m3 m4"} {
		bare := newSite(t, three)
		bare.must(line)

		s := newSite(t, three)
		clone := s.host("m4")
		clone.hostname = "m1"
		clone.flags = s.host("m1").flags
		clone.owner = s.host("m1").owner
		before := s.state()

		_, err := s.do(line)
		expect.Contains(t, err, "m4 has the data of another etcd", "192.0.2.1")
		s.isAt(before)

		clone.owner = datadir.Owner{}
		s.must(line)
		s.isAt(bare.state())
	}
}

func TestAnotherVersionOfEtcdhaIsFoundBeforeAnyChange(t *testing.T) {
	s := newSite(t, three)
	s.host("m4").etcdha = "etcdha v0.1"
	before := s.state()

	_, err := s.do("add m4")
	expect.Contains(t, err, "m4 has etcdha v0.1")
	s.isAt(before)
}

func TestAMissingKeyOfTheCAHasOneHint(t *testing.T) {
	for _, line := range []string{"add m4", "replace m3 m4", "restart --renew-certificates"} {
		s := newSite(t, three)
		s.lacksKeyOfCA = true
		before := s.state()

		_, err := s.do(line)
		expect.Contains(t, err, "none of the hosts has the key of etcd's CA")
		expect.Contains(t, fail.Hint(err), "has looked on m1, ", "in /pki\n", "--cacert DIR/ca.crt --endpoints https://")
		s.isAt(before)
	}
}
