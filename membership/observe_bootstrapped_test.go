package membership_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// A member lost its disk, and was started with the flags with which the cluster began. Wherever one looks from, the first line says so, no
// line suggests to add or replace another member, and no member is changed.
func TestMemberThatBootstrapsItsOwnClusterIsReported(t *testing.T) {
	for _, story := range []struct{ name, cluster, founded, first, remedy string }{
		{"the others have a quorum", "m1\nm2 leader\nm3", "m1 leader",
			"m1 has lost its data and bootstrapped a cluster of its own: https://192.0.2.1:2379 is at revision 90000, but " +
				"https://192.0.2.2:2379 had already reached 90005",
			"stop etcd on m1, and every kube-apiserver that uses it\non its host: etcdha host stop etcd\n" +
				"set its data aside there: etcdha host set-aside\n" +
				"then, on the host of another member:\netcdha member replace m1 m1 --ssh --peer-urls=https://192.0.2.1:2380"},
		{"the others have another id", "m1\nm2 leader\nm3", "cluster id=beef\nm1 leader",
			"m1 has bootstrapped a cluster of its own: https://192.0.2.1:2379 belongs to another cluster, beef, " +
				"with revision 90000 in raft term 4. This cluster is cdf818194e3a8c32, with revision 90005 in raft term 4",
			"stop etcd on m1, and every kube-apiserver that uses it\non its host: etcdha host stop etcd\n" +
				"set its data aside there: etcdha host set-aside\n" +
				"then, on the host of another member:\netcdha member replace m1 m1 --ssh --peer-urls=https://192.0.2.1:2380"},
		{"it was one of two", "m1\nm2 leader", "m1 leader",
			"m1 has lost its data and bootstrapped a cluster of its own: https://192.0.2.1:2379 is at revision 90000, but " +
				"https://192.0.2.2:2379 had already reached 90005",
			"stop etcd on m1, and every kube-apiserver that uses it\non its host: etcdha host stop etcd"},
	} {
		t.Run(story.name, func(t *testing.T) {
			c := membershiptest.New(t, story.cluster)
			c.Write(5)
			c.Partition("m1")
			client := &astray{Operator: c.NewOperator(), other: membershiptest.New(t, story.founded), there: []string{hostOfM1}}
			views := [][]string{c.Endpoints()[1:], {c.Endpoints()[1], hostOfM1}}
			if !strings.Contains(story.founded, "id=") { // otherwise the first endpoint chooses the cluster
				views = append(views, c.Endpoints())
			}
			for _, endpoints := range views {
				o, err := membership.Observe(t.Context(), client, lookAt(c, endpoints...))
				if err != nil {
					t.Fatal(err)
				}
				found := membership.Findings(o)
				what := fmt.Sprintf("first finding from %s", endpoints)
				expect.Equal(t, what+": text", found[0].Text, story.first)
				expect.Equal(t, what+": remedy", found[0].Remedy.Text, story.remedy)
				expect.Equal(t, what+": member", found[0].Member, "m1")
				for _, f := range found[1:] {
					if f.Code != "quorum-lost" {
						t.Errorf("from %s, there is also: %s", endpoints, inLine(f))
					}
				}
			}
			_, err := newOperator(c, client).Run(t.Context(), membership.Add("m4", []string{url(4)}, true))
			if !errors.Is(err, fail.ErrUnsafe) && !errors.Is(err, fail.ErrUsage) {
				t.Errorf("got the error %v, want ErrUnsafe or ErrUsage", err)
			}
			expect.Equal(t, "changes", c.Changes(), nil)
			expect.Equal(t, "changes of the other cluster", client.other.Changes(), nil)
		})
	}
}
