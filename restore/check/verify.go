package check

import (
	"context"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
)

// Live reads the data of the running cluster.
type Live interface {
	// AgreeHash compares the data of the voters, as [membership.AgreeHash] does.
	AgreeHash(ctx context.Context) ([]membership.Finding, error)

	// WithSnapshot calls use with a verified snapshot of one voter, and then removes the snapshot.
	WithSnapshot(ctx context.Context, use func(*snapshot.Verification) error) error

	// MembersAt returns the member list of the etcd at a client URL, or nil if that etcd denies the request. It returns an error if
	// no etcd answers.
	MembersAt(ctx context.Context, url string) (*pb.MemberListResponse, error)
}

// A Result is the outcome of [Snapshot.Verify].
type Result struct {
	Checks snapshot.Checks

	// IsRestored means that the members which answer are one cluster, and that nothing shows another origin than the snapshot.
	IsRestored bool
}

// add adds a check to the result, and reports whether the check has passed.
func (r *Result) add(check snapshot.Check) bool {
	r.Checks = append(r.Checks, check)
	return check.Verdict != snapshot.Mismatch
}

// Verify checks that all members are one cluster, which began with the data of the snapshot. If they are not, it omits the
// remaining checks, whose numbers would mean nothing. After an error, the result has the checks that were completed.
//
// clusterID is the id of the cluster that the restore has built, or 0 if that is unknown.
func (s *Snapshot) Verify(ctx context.Context, cluster *Cluster, clusterID uint64, live Live) (Result, error) {
	r := Result{Checks: snapshot.Checks{s.compareVoters(cluster.Members)}}
	if clusterID != 0 && !r.add(compareID(cluster, clusterID)) {
		return r, nil
	}

	members, err := compareMembers(ctx, cluster, live)
	if members == nil || err != nil {
		return r, err
	}
	if !r.add(*members) {
		return r, nil
	}
	if others := s.compareOthers(ctx, cluster, live); others != nil && !r.add(*others) {
		return r, nil
	}

	revision := s.compareRevision(cluster.revision)
	if cluster.revision < s.revision {
		revision.Hint = otherDataHint
		r.Checks = append(r.Checks, revision)
		return r, nil
	}

	var began *origin
	err = live.WithSnapshot(ctx, func(v *snapshot.Verification) (err error) {
		began, err = s.readOrigin(ctx, v)
		return err
	})
	if err != nil {
		return r, fmt.Errorf("read the data of the cluster: %w", err)
	}

	if !r.add(s.compareOrigin(cluster, began)) {
		return r, nil
	}

	keys := s.countKeys(cluster)
	keys.Detail += fmt.Sprintf("; %d writes since the restore", max(0, cluster.revision-began.start))
	r.Checks = append(r.Checks, revision, keys, s.compareLeases(cluster.leases), checkAlarms(cluster.Members))
	r.IsRestored = true
	return r, nil
}

// conflicts lists the findings of an observation that show that the members are not one cluster with one history.
var conflicts = []string{finding.TwoClusters, finding.OtherCluster, finding.HistoriesDiffer}

// compareMembers checks that the voters which answer are one cluster, and have the same data. It returns nil if it has nothing
// to compare, because no voter is healthy.
func compareMembers(ctx context.Context, cluster *Cluster, live Live) (*snapshot.Check, error) {
	found := slices.DeleteFunc(membership.Findings(cluster.Members), func(f membership.Finding) bool {
		return !slices.Contains(conflicts, f.Code)
	})

	healthy := cluster.Members.State().Count().Able
	switch {
	case len(found) > 0:
	case cluster.Status == nil:
		return nil, nil
	case healthy > 1:
		var err error
		if found, err = compareHashes(ctx, live); err != nil {
			return nil, err
		}
	}

	check := &snapshot.Check{Name: "members", Verdict: snapshot.Match, Detail: english.Plural(healthy, "voter", "") + " with the same data"}
	if healthy == 1 {
		check.Detail = "only one voter to compare"
	}
	if len(found) > 0 {
		check.Verdict = snapshot.Mismatch
		check.Detail = found[0].Text
		check.Hint = advice.Hintf("every host must restore the same snapshot with the same flags, and its etcd must use the restored directory\n"+
			"to see which members differ, and what to do: %s", advice.Command("etcdha member status --hash"))
	}
	return check, nil
}

// compareHashes returns the findings about voters with different data. It fails if it finds none, but had to leave a voter out.
func compareHashes(ctx context.Context, live Live) ([]membership.Finding, error) {
	found, err := live.AgreeHash(ctx)
	if err != nil || len(found) == 0 {
		return nil, err
	}

	if i := slices.IndexFunc(found, func(f membership.Finding) bool { return f.Code == finding.HashDiffers }); i >= 0 {
		return found[i:], nil
	}
	return nil, fail.WithHint(fmt.Errorf("compare the members: %s", found[0].Text),
		"repeat the command in a minute; if it still fails, the hosts have probably restored different snapshots")
}
