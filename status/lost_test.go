package status_test

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/status"
)

// Only a cluster that has lost its data is behind its newest trusted backup.
func TestFindLost(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2026, 3, 10, 9, minute, 0, 0, time.UTC) }
	good := status.Backup{ID: "good", Lineage: "c1-a", Started: at(1), Revision: 48213, Members: []string{"cp-1", "cp-2"}, Rung: status.Listed}
	changed := func(change func(*status.Backup)) status.Backup {
		b := good
		b.ID, b.Started, b.Revision = "newer", at(2), 700
		change(&b)
		return b
	}
	members := []status.Member{{ID: "1", Name: "cp-2"}}

	for _, test := range []struct {
		name    string
		id      string
		live    int64
		members []status.Member
		newer   []status.Backup
		lost    bool
	}{
		{"the same cluster", "c1", 48213, members, nil, false},
		{"restored for Kubernetes", "c2", 1_000_048_213, members, nil, false},
		{"founded with the same id", "c1", 812, []status.Member{{ID: "1", Name: "renamed"}}, nil, true},
		{"founded by a host that had joined later", "c2", 812, members, nil, true},
		{"another cluster of this name", "c2", 812, []status.Member{{ID: "1", Name: "m1"}}, nil, false},
		{"backed up since", "c1", 812, members, []status.Backup{changed(func(b *status.Backup) { b.Suspicious = "has 74 keys" })}, true},
		{"founded again, and grown since", "c1", 48300, members,
			[]status.Backup{changed(func(b *status.Backup) { b.Suspicious, b.Lineage, b.Revision = "has 74 keys", "c1-b", 48100 })}, true},
		{"restored on purpose, with a small bump", "c1", 48300, members,
			[]status.Backup{changed(func(b *status.Backup) { b.Suspicious, b.Lineage, b.Revision = "has 74 keys", "c1-b", 48250 })}, false},
		{"another cluster has grown", "c2", 48300, members, []status.Backup{
			changed(func(b *status.Backup) { b.Suspicious, b.Lineage, b.Revision = "has 74 keys", "c1-b", 48100 }),
		}, false},
		{"found again after a day", "c1", 48300, members,
			[]status.Backup{changed(func(b *status.Backup) { b.Suspicious, b.Lineage = "has 74 keys", "c1-b" })}, false},
		{"accepted since", "c1", 812, members, []status.Backup{changed(func(*status.Backup) {})}, false},
		{"an emergency backup since", "c1", 812, members, []status.Backup{changed(func(b *status.Backup) { b.Emergency = true })}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := &status.Observation{ID: test.id, Revision: test.live, Members: test.members}
			lost := status.FindLost(o, []status.Store{{Name: "s3", Read: at(5), Backups: append([]status.Backup{good}, test.newer...)}})
			if (lost != nil) != test.lost {
				t.Fatalf("lost: %v", lost)
			}
			want := "the cluster has lost its data: " + test.members[0].Name + " has revision 812, " +
				"but backup good in s3 has revision 48,213"
			if test.live > 48213 {
				want = "the cluster has lost its data: it has been bootstrapped again since backup good in s3, " +
					"and no newer backup has been accepted"
			}
			if lost != nil && lost.String() != want {
				t.Errorf("%q, want %q", lost, want)
			}
		})
	}
}

func TestDeletedKubeSystemIsALossWithoutABootstrap(t *testing.T) {
	good := status.Backup{ID: "good", Lineage: "c1-a", Revision: 5000, KubeSystem: true, Rung: status.Listed}
	o := &status.Observation{ID: "c1", Revision: 5001, LacksKubeSystem: true}

	lost := status.FindLost(o, []status.Store{{Name: "s3", Backups: []status.Backup{good}}})
	if lost == nil || lost.String() != "the cluster has lost its data: it lacks the namespace kube-system of backup good in s3" {
		t.Errorf("lost: %v", lost)
	}
}
