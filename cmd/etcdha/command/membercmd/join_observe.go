package membercmd

import (
	"cmp"
	"context"
	"errors"
	"io/fs"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// observe returns the state of the cluster and of this host's data. It reads the data last. Otherwise, a member that
// starts in between could appear to be running without data.
func (j *joiner) observe(ctx context.Context) (seen host.Seen, err error) {
	if j.members == nil {
		j.members, err = j.step.cluster.Open(ctx, j.Call)
		if errors.Is(err, fail.ErrUsage) {
			return seen, err
		}
		j.connectErr = err
	}
	if j.members != nil {
		seen.Cluster, j.connectErr = j.observeCluster(ctx)
	}

	err = ctx.Err()
	if err == nil {
		err = j.findData(ctx, &seen)
	}
	if err != nil || seen.Cluster == nil {
		return seen, err
	}

	m := seen.Cluster.Member(quorum.ID(seen.Owner.Member))
	if m != nil && len(j.urls) == 0 {
		j.name = cmp.Or(j.name, m.Name)
		j.urls = m.PeerURLs
	}
	if !seen.Data || m != nil && m.Learner { // only a new member or a learner needs a name and peer URLs
		err = j.identify(ctx, seen.Cluster)
	}
	seen.PeerURLs = j.urls
	return seen, err
}

func (j *joiner) findData(ctx context.Context, seen *host.Seen) error {
	owner, err := j.service.Files().Owner()
	db := host.ReadDB(ctx, j.Log, j.service.Files().DB)

	switch {
	case errors.Is(err, fs.ErrPermission):
		return err
	case !errors.Is(err, fs.ErrNotExist):
		seen.Data = true
		seen.Owner = owner
		seen.Revision = db.Revision
		for _, m := range db.Members {
			seen.Members = append(seen.Members, quorum.ID(m.ID))
		}
	// The WAL was not found. That is an error only if the db has data and the WAL directory is unknown. If the db is empty,
	// or the WAL directory is known, etcd simply starts as if it had no data.
	case db.Revision > 0 && j.service.WALDir == "":
		return fail.WithHint(fail.Usagef("%s has etcd data, but no WAL", j.service.DataDir),
			"if the WAL is elsewhere, add --wal-dir; if it is lost, move %s/member away", j.service.DataDir)
	}
	return nil
}

// observeCluster observes the cluster that this host's data belongs to. If that cluster has no quorum or only one member,
// it may be a stray cluster that an etcd has bootstrapped on an empty disk. observeCluster then prefers another cluster
// that has quorum.
func (j *joiner) observeCluster(ctx context.Context) (*membership.Observation, error) {
	owner, _ := j.service.Files().Owner() // zero if the host has no data
	j.members.ID = owner.Cluster
	o, err := j.members.Observe(ctx)
	isEstablished := err == nil && o.HasQuorum && len(o.Listed()) > 1
	if owner.Cluster == 0 || isEstablished {
		return o, err
	}

	j.members.ID = 0
	if other, err := j.members.Observe(ctx); err == nil && other.HasQuorum {
		return other, nil
	}
	return o, err
}
