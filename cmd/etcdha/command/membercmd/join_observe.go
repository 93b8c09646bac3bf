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

// see looks at the cluster, and then at the data on this host: a member that runs has some.
func (j *joiner) see(ctx context.Context) (seen host.Seen, err error) {
	if j.members == nil {
		if j.members, err = j.step.cluster.Open(ctx, j.Call); errors.Is(err, fail.ErrUsage) {
			return seen, err
		}
		j.silence = err
	}
	if j.members != nil {
		seen.Cluster, j.silence = j.observe(ctx)
	}
	if err = ctx.Err(); err == nil {
		err = j.findData(ctx, &seen)
	}
	if err != nil || seen.Cluster == nil {
		return seen, err
	}
	m := seen.Cluster.Member(quorum.ID(seen.Owner.Member))
	if m != nil && len(j.urls) == 0 {
		j.name, j.urls = cmp.Or(j.name, m.Name), m.PeerURLs
	}
	if !seen.Data || m != nil && m.Learner { // otherwise nothing is added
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
		seen.Data, seen.Owner, seen.Revision = true, owner, db.Revision
		for _, m := range db.Members {
			seen.Members = append(seen.Members, quorum.ID(m.ID))
		}
	case db.Revision > 0 && j.service.WALDir == "": // otherwise etcd begins anew without a WAL
		return fail.WithHint(fail.Usagef("%s has etcd data, but no WAL", j.service.DataDir),
			"if the WAL is elsewhere, add --wal-dir; if it is lost, move %s/member away", j.service.DataDir)
	}
	return nil
}

// observe looks at the cluster to which the data belong. If that has no quorum, or one member, an etcd may have bootstrapped it on an
// empty disk: then another cluster with a quorum counts.
func (j *joiner) observe(ctx context.Context) (*membership.Observation, error) {
	owner, _ := j.service.Files().Owner() // zero without data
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
