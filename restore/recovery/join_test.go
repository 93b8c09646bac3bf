package recovery

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestOnlyAVoterWithoutWritesMayBeReplacedIfItDoesNotStart(t *testing.T) {
	for revision, want := range map[int64]bool{1: true, 2: false} {
		v := world("whole, whole, whole off")
		v.Hosts[2].Etcd.Data.Revision = revision
		p, err := v.observed().Plan()
		expect.NoError(t, err)
		join := p.Steps[0].Commands(v.Hosts[2])[0]
		if slices.Contains(join.Args, setAsideFlag) != want || p.removes(member(3)) != want {
			t.Errorf("revision %d: %s; a removal is approved: %t", revision, join, p.removes(member(3)))
		}
	}
}
