package restorecmd

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
)

// hashLimit limits one comparison of the members. A member hashes about 2 GiB a second from memory, but much less from its disk.
const hashLimit = 15 * time.Minute

// liveCluster implements check.Live.
type liveCluster struct {
	call     *cmdline.Call
	members  *option.Cluster
	seen     *membership.Observation
	spoolDir string
}

// AgreeHash tries a second time if the hashes were not comparable, because a compaction may have come between two of them.
func (l *liveCluster) AgreeHash(ctx context.Context) ([]membership.Finding, error) {
	ctx, cancel := context.WithTimeout(ctx, hashLimit)
	defer cancel()
	defer l.call.Waiting(func() string { return "comparing the data of the members" })()

	found, err := membership.AgreeHash(ctx, l.members.Client, l.seen)
	if !slices.ContainsFunc(found, func(f membership.Finding) bool { return f.Code == finding.HashNotComparable }) {
		return found, err
	}

	again, err := l.members.Observe(ctx)
	if err != nil {
		return nil, err
	}
	return membership.AgreeHash(ctx, l.members.Client, again)
}

// WithSnapshot takes the snapshot from one of the healthy voters.
func (l *liveCluster) WithSnapshot(ctx context.Context, use func(*snapshot.Verification) error) error {
	config := l.members.Config
	config.Endpoints = servingEndpoints(l.seen, nil)

	db, err := option.TakeSnapshot(ctx, l.call, config, l.spoolDir)
	if err != nil {
		return err
	}
	defer db.Close()

	return use(db.Verification)
}

// MembersAt sends no password, because the address may belong to somebody else by now.
func (l *liveCluster) MembersAt(ctx context.Context, url string) (*pb.MemberListResponse, error) {
	config := l.members.Config
	config.User, config.Password, config.Token = "", "", ""
	return config.MembersAt(ctx, url)
}
