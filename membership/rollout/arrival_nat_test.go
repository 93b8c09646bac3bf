package rollout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// behindNAT gives the hosts m1 to m5 other addresses on their interfaces. Their members listen there, or at all addresses.
func (s *site) behindNAT(listensAtAll bool) *site {
	for i, h := range s.hosts[:5] {
		h.private = fmt.Sprint("198.51.100.", i+1)
		listening := h.private
		if listensAtAll {
			listening = "0.0.0.0"
		}

		for j, flag := range h.flags {
			if strings.HasPrefix(flag, "--listen-") {
				h.flags[j] = strings.Replace(flag, h.address, listening, 1)
			}
		}
	}
	return s
}

func TestACommandBehindNATEndsAsWithoutIt(t *testing.T) {
	for _, c := range []struct {
		line           string
		knowsOnlyNames bool
	}{
		{line: "add 192.0.2.4"},
		{line: "add m4 --peer-urls=https://192.0.2.4:2380"},
		{line: "replace m3 192.0.2.4"},
		{line: "replace m1 192.0.2.4"},
		{line: "remove m3"},
		{line: "remove m3", knowsOnlyNames: true},
		{line: "remove m1", knowsOnlyNames: true},
		{line: "restart --set=quota-backend-bytes=4294967296"},
		{line: "restart --set=quota-backend-bytes=4294967296", knowsOnlyNames: true},
		{line: "add m2"},
		{line: "add m2", knowsOnlyNames: true},
	} {
		for _, listensAtAll := range []bool{false, true} {
			t.Run(fmt.Sprint(c, listensAtAll), func(t *testing.T) {
				plain := newSite(t, three)
				plain.must(c.line)

				s := newSite(t, three).behindNAT(listensAtAll)
				s.knowsOnlyNames = c.knowsOnlyNames
				s.must(c.line)
				s.isAt(plain.state())
			})
		}
	}
}

func TestACloneIsNotTakenForAHostBehindNAT(t *testing.T) {
	for _, listensAtAll := range []bool{false, true} {
		plain := newSite(t, three)
		plain.must("replace m3 192.0.2.4")

		s := newSite(t, three).behindNAT(listensAtAll)
		clone := s.host("m4")
		clone.flags = s.host("m2").flags
		clone.owner = s.host("m2").owner
		before := s.state()

		_, err := s.do("replace m3 192.0.2.4")
		expect.Contains(t, err, "m4 has the data of another etcd")
		s.isAt(before)

		clone.owner = datadir.Owner{}
		s.must("replace m3 192.0.2.4")
		s.isAt(plain.state())
	}
}

func TestACloneDoesNotStandInForAHostWithoutSSH(t *testing.T) {
	var members string
	for _, n := range []int{2, 3, 4} {
		members += fmt.Sprintf("m%d peer=https://192.0.2.%[1]d:2380 client=https://192.0.2.%[1]d:2379\n", n)
	}
	s := newSite(t, members).behindNAT(true)

	clone, original := s.host("m1"), s.host("m3")
	clone.flags, clone.owner, clone.isClone = original.flags, original.owner, true
	original.isDown = true // its etcd still answers
	before := s.state()

	_, err := s.do("remove m3")

	expect.Contains(t, err, "no route to host")
	s.isAt(before)
}

func TestAnAddressForSSHIsNotAdvertisedUnlessTheMembersAreBehindNAT(t *testing.T) {
	s := newSite(t, three)
	s.host("m4").private = "198.51.100.4"

	r, err := Begin(t.Context(), s.newCommand(0).options(), s.observe())
	expect.NoError(t, err)
	defer r.Close()

	_, urls, err := r.resolveNewMember(t.Context(), r.Session.Parse("192.0.2.4"), nil)
	expect.NoError(t, err)
	if !slices.Equal(urls, []string{"https://198.51.100.4:2380"}) {
		t.Errorf("the peer URLs are %q, want the address on the interface", urls)
	}
}

func TestANameThatLeadsToAnotherHostIsRefused(t *testing.T) {
	s := newSite(t, three)
	s.knowsOnlyNames = true
	s.host("m2").name, s.host("m4").name = "other", "m2"
	before := s.state()

	_, err := s.do("remove m2")
	expect.Contains(t, err, "m2, which has neither the address 192.0.2.2 nor its member")
	expect.Contains(t, fail.Hint(err), "name the host by that address")
	s.isAt(before)
}
