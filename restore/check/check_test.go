package check

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot"
)

// observed returns what is seen of a cluster in memory.
func observed(t *testing.T, cluster string) *membership.Observation {
	t.Helper()
	c := membershiptest.New(t, cluster)
	seen, err := membership.Observe(t.Context(), c, membership.ObserveOptions{Endpoints: c.Endpoints(), Now: c.Now, Sleep: c.Sleep})
	if err != nil {
		t.Fatal(err)
	}
	return seen
}

// A snapshot at revision 1000 with 500 keys was restored as three members. The store has backups up to revision 1900.
func TestCompareRestored(t *testing.T) {
	const bump = restore.KubernetesBump
	s := Snapshot{revision: 1000, highest: 1900, keys: 500, leases: new(7), voters: []string{"m1", "m2", "m3"}, Kubernetes: true}
	three := observed(t, "m1 leader\nm2\nm3")
	for name, test := range map[string]struct {
		cluster Cluster
		want    []string // verdict, name and a part of the detail of every check that does not match
	}{
		"untouched":        {Cluster{Members: three, revision: bump + 1000, keys: 500, leases: 7}, nil},
		"in use":           {Cluster{Members: three, revision: bump + 1040, keys: 461}, nil},
		"keys are missing": {Cluster{Members: three, revision: bump + 1040, keys: 400, leases: 7}, []string{"mismatch keys 100 are missing"}},
		"leases have ended": {Cluster{Members: three, revision: bump + 1040, keys: 400, leases: 6},
			[]string{"not-comparable keys 100 are missing, because leases have expired"}},
		"not raised": {Cluster{Members: three, revision: 1010, keys: 500}, []string{"mismatch revision restore again, without --bump-revision"}},
		"another cluster": {Cluster{Members: three, revision: 12, keys: 500},
			[]string{"mismatch revision was not restored from the snapshot"}},
		"a member is down": {
			Cluster{Members: observed(t, "m1 leader\nm2\nm3 stopped"), revision: bump + 1000, keys: 500},
			[]string{"mismatch voters 2 of 3 healthy"},
		},
		"only one member": {
			Cluster{Members: observed(t, "m1 leader"), revision: bump + 1000, keys: 500},
			[]string{"not-comparable voters there were 3: m1, m2, m3"},
		},
		"an inherited alarm": {
			Cluster{Members: observed(t, "m1 leader nospace\nm2\nm3"), revision: bump + 1000, keys: 500},
			[]string{"mismatch alarms NOSPACE"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, check := range s.Compare(&test.cluster) {
				if check.Verdict != "match" {
					got = append(got, string(check.Verdict)+" "+check.Name+" "+check.Detail)
				}
			}
			if len(got) != len(test.want) {
				t.Fatalf("%q, want %q", got, test.want)
			}
			for i, want := range test.want {
				words := strings.SplitN(want, " ", 3)
				if !strings.HasPrefix(got[i], words[0]+" "+words[1]+" ") || !strings.Contains(got[i], words[2]) {
					t.Errorf("%q, want %q", got[i], want)
				}
			}
		})
	}
}

func TestAnotherNumberOfKeysIsExplained(t *testing.T) {
	s := Snapshot{revision: 70, keys: 9}
	for cluster, want := range map[*Cluster]string{
		{revision: 87, keys: 7}:  "later writes can explain the difference (deletions, expired leases)",
		{revision: 87, keys: 9}:  "9 in the snapshot",
		{revision: 87, keys: 12}: "later writes can explain the difference",
		{revision: 70, keys: 12}: "9 in the snapshot",
	} {
		if got := s.compareKeys(cluster).Detail; !strings.HasSuffix(got, want) {
			t.Errorf("%q does not end with %q", got, want)
		}
	}
}

func TestMissingNodes(t *testing.T) {
	now := time.Date(2026, 11, 21, 6, 0, 0, 0, time.UTC)
	nodes := []Node{{"never", time.Time{}}, {"old", now.Add(-6 * time.Hour)}, {"back", now.Add(-9 * time.Second)}}
	for n, want := range map[int]string{
		0: "",
		2: "no node has come back yet. After the kube-apiservers have run for 5 minutes, check which nodes are missing:\n    etcdha " +
			"restore check ID",
		3: "2 of 3 nodes have not come back. Start their kubelets, or, if they are gone for good:\n    kubectl delete node never old",
	} {
		if got := MissingNodes(nodes[:n], now, "etcdha restore check ID"); got.Text != want {
			t.Errorf("of %d nodes: %q", n, got)
		}
	}
	if got := MissingNodes(nodes[2:], now, ""); !got.IsZero() {
		t.Errorf("all have come back: %q", got)
	}
}

// The snapshot has revision 1000 and 500 keys.
func TestNumbersAreJudgedAtTheirLimits(t *testing.T) {
	const bumped = restore.KubernetesBump + 1000
	plain := Snapshot{revision: 1000, keys: 500}
	kubernetes := Snapshot{revision: 1000, keys: 500, Kubernetes: true}
	restoredBefore := Snapshot{revision: 1000, highest: bumped + 1, keys: 500, Kubernetes: true}

	for _, c := range []struct {
		name           string
		snapshot       Snapshot
		cluster        Cluster
		revision, keys snapshot.Verdict
	}{
		{"the same numbers", plain, Cluster{revision: 1000, keys: 500}, snapshot.Match, snapshot.Match},
		{"an earlier revision", plain, Cluster{revision: 999, keys: 500}, snapshot.Mismatch, snapshot.Match},
		{"too small a bump", kubernetes, Cluster{revision: 999 + bumpThreshold, keys: 500}, snapshot.Mismatch, snapshot.Match},
		{"the smallest bump", kubernetes, Cluster{revision: 1000 + bumpThreshold, keys: 500}, snapshot.Match, snapshot.Match},
		{"below an earlier bump", restoredBefore, Cluster{revision: bumped, keys: 500}, snapshot.Mismatch, snapshot.Match},
		{"ten writes and the marker", kubernetes, Cluster{revision: bumped + 10, keys: 489}, snapshot.Match, snapshot.Match},
		{"one more key is missing", kubernetes, Cluster{revision: bumped + 10, keys: 488}, snapshot.Match, snapshot.Mismatch},
		{"the same without Kubernetes", plain, Cluster{revision: 1010, keys: 488}, snapshot.Match, snapshot.NotComparable},
	} {
		expect.Equal(t, c.name+": revision", c.snapshot.compareRevision(c.cluster.revision).Verdict, c.revision)
		expect.Equal(t, c.name+": keys", c.snapshot.compareKeys(&c.cluster).Verdict, c.keys)
	}
}

func TestClusterWithoutARevisionHasOnlyItsVotersCompared(t *testing.T) {
	s := Snapshot{revision: 1000, keys: 500, voters: []string{"m1", "m2", "m3", "m4"}}

	checks := s.Compare(&Cluster{Members: observed(t, "m1 leader\nm2\nm3 stopped")})

	if len(checks) != 1 {
		t.Fatalf("got the checks %+v, want only that of the voters", checks)
	}
	expect.Equal(t, "verdict", checks[0].Verdict, snapshot.Mismatch)
	expect.Contains(t, checks[0].Detail, "2 of 3 healthy", "before the restore there were 4")
}
