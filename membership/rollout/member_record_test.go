package rollout

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestEachHostOfAChangeRecordsTheMembers(t *testing.T) {
	names := func(members []dbfile.Member) (all []string) {
		for _, m := range members {
			all = append(all, m.Name)
		}
		return slices.Sorted(slices.Values(all))
	}

	s := newSite(t, three)
	s.must("replace m3 m4")

	for _, name := range []string{"m1", "m2", "m3", "m4"} {
		r := s.host(name).record
		if !slices.Equal(names(r.Members), []string{"m1", "m2", "m4"}) || !slices.Equal(names(r.Removed), []string{"m3"}) {
			t.Errorf("%s has %+v", name, r)
		}
	}
}
