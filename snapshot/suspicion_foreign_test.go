package snapshot

import "testing"

func TestSuspicionOfAnotherToolsSnapshot(t *testing.T) {
	t.Parallel()
	before := Manifest{ID: "a.db", Revision: 9000, TotalKeys: 723, Events: new(int64(500))}
	for name, test := range map[string]struct {
		revision, keys int64
		want           bool
	}{
		"events have expired":   {9500, 223, false},
		"another member":        {8990, 223, false},
		"restored on purpose":   {1_000_000_100, 50, false},
		"most keys are deleted": {9001, 1, true},
		"bootstrapped again":    {300, 200, true},
	} {
		got := ForeignSuspicion(Manifest{Revision: test.revision, TotalKeys: test.keys, Events: new(int64)}, before)
		if (got != "") != test.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
