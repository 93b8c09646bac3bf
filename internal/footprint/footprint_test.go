package footprint

import (
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The measured peaks are of rehearsals of each snapshot with one member, without a limit of the Go runtime.
func TestMemberMatchesMeasurements(t *testing.T) {
	for _, snapshot := range []struct {
		name               string
		dbSize, keys, peak int64 // peak in MiB
	}{
		{"few large values", 365183008, 1200, 37},
		{"many small keys", 174641184, 1_000_000, 431},
		{"objects of a kilobyte", 1589497888, 1_000_000, 565},
		{"a fifth of them", 317927456, 200_000, 129},
	} {
		// The Go runtime collects earlier near its limit, so a member needs less than it took.
		got := Member(snapshot.dbSize, snapshot.keys) >> 20
		if got < snapshot.peak*3/4 || got > snapshot.peak+64 {
			t.Errorf("%s: %d MiB, and %d were measured", snapshot.name, got, snapshot.peak)
		}
	}
}

func TestRehearsalNeedsMemory(t *testing.T) {
	// The requests in the manifests have not changed since the first release.
	if need := Rehearsal(6, 3); need != 128+6*32+3*(64+6*192) {
		t.Errorf("three members with 6 GiB take %d MiB", need)
	}
	const million = 1_000_000
	for _, test := range []struct {
		name         string
		limit        int64 // MiB
		dbSize, keys int64
		members      int
		others       int64
		need, hint   string // "" if it is accepted
	}{
		{"a usual db in the Pod for it", Rehearsal(2, 3), 3 << 29, million, 3, 0, "", ""},
		{"a db of unknown content in the Pod for it", Rehearsal(6, 3), 6 << 30, 0, 3, 0, "", ""},
		{"a small db", 384, 20 << 20, 10_000, 3, 0, "", ""},
		{"a kube-apiserver beside a small db", 384, 20 << 20, 10_000, 3, APIServer,
			"it needs about 669 MiB, but etcdha is limited to 384 MiB", "a host with more memory"},
		{"small keys in the Pod for their size", Rehearsal(1, 1), 700 << 20, 4 * million, 1, 0,
			"it needs about 1484 MiB, but etcdha is limited to 416 MiB", "--db-size 6Gi"},
		{"a large db", 2100, 6 << 30, 0, 3, 0, "it needs about 3712 MiB, but etcdha is limited to 2100 MiB", "--db-size 6Gi"},
	} {
		t.Run(test.name, func(t *testing.T) {
			err := check(test.limit, test.dbSize, test.keys, test.members, test.others)
			if test.need == "" {
				if err != nil {
					t.Errorf("refused: %v", err)
				}
				return
			}
			expect.ErrorIs(t, err, fail.ErrUnsafe)
			expect.Contains(t, err, test.need)
			expect.Contains(t, fail.Hint(err), test.hint)
		})
	}
	if err := CheckRehearsal(1, 1, 1, 0); err != nil {
		t.Errorf("a small one, here: %v", err)
	}
}
