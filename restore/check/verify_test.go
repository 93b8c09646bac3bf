package check

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
)

// hashed is a cluster whose comparison of hashes gives findings with these codes.
type hashed struct {
	Live
	codes []string
}

func (h hashed) AgreeHash(context.Context) (found []membership.Finding, _ error) {
	for _, code := range h.codes {
		found = append(found, membership.Finding{Code: code})
	}
	return found, nil
}

// A voter that could not be compared neither passes nor counts as different.
func TestCompareMembers(t *testing.T) {
	cluster := &Cluster{Members: observed(t, "m1 leader\nm2\nm3"), Status: new(pb.StatusResponse)}

	for name, test := range map[string]struct {
		codes []string
		want  snapshot.Verdict // "" stands for an error
	}{
		"the same":              {nil, snapshot.Match},
		"different":             {[]string{finding.HashDiffers}, snapshot.Mismatch},
		"different and missing": {[]string{finding.HashMissing, finding.HashDiffers}, snapshot.Mismatch},
		"missing":               {[]string{finding.HashMissing}, ""},
		"not comparable":        {[]string{finding.HashNotComparable}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var got snapshot.Verdict
			if check, err := compareMembers(t.Context(), cluster, hashed{codes: test.codes}); err == nil {
				got = check.Verdict
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
