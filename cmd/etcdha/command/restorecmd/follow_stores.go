package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// followedStores repeatedly finds the newest state in the stores for restore follow.
type followedStores struct {
	call        *cmdline.Call
	options     *option.Store
	stores      *source.Stores // nil until opened, and after all stores have failed
	reopenAfter time.Time      // when to retry the failed stores
	lineage     string         // the lineage that the standby follows; "" before its first backup
	warned      []source.Passed
}

// reopenShare limits the time spent on retrying failed stores to a tenth of the total time, because the standby db is not
// updated during a retry.
const reopenShare = 10

// choose implements [replay.FollowOptions.Choose]. It keeps following the primary cluster even after that cluster has
// been restored, but does not switch to another cluster with the same name.
func (f *followedStores) choose(ctx context.Context, skip func(*snapshot.Catalog, string) bool) (n replay.Newest, err error) {
	if began := cmdline.Now(); f.stores == nil || len(f.stores.Failed) > 0 && began.After(f.reopenAfter) {
		defer func() { f.reopenAfter = began.Add(reopenShare * cmdline.Now().Sub(began)) }()

		f.stores, err = f.options.OpenAll(ctx, f.call, 0)
		if err != nil {
			return n, err
		}
	}

	first := f.stores.Open[0].Catalog
	choice, err := f.stores.Choose(ctx, source.Query{
		Ref: source.Now, Unattended: true, Standby: f.lineage,
		Skip: func(s source.Store, l snapshot.Listing) bool { return skip(s.Catalog, l.ID) },
	})
	if errors.Is(err, fail.ErrUsage) { // a usage error would stop the follower
		err = fmt.Errorf("no usable backup: %s", err.Error())
	}
	if err != nil {
		f.stores = nil // reopening the stores also finds newly hidden backups
		return replay.Newest{Catalog: first}, err
	}

	f.lineage = choice.Backup.Cluster.Lineage
	if !slices.EqualFunc(choice.Passed, f.warned, func(a, b source.Passed) bool { return a.URL == b.URL && a.ID == b.ID }) {
		source.WarnOfPassed(f.call.Log, choice.Passed)
		f.warned = choice.Passed
	}
	return replay.Newest{
		Catalog: choice.Catalog, Backup: choice.Backup, Revision: choice.Revision, Until: choice.Until, Doubt: doubtOf(choice),
	}, nil
}

// doubtOf returns why the cluster may have newer data than the chosen state, or nil.
func doubtOf(choice *source.Choice) error {
	if n := len(choice.Later); n > 0 {
		if last := choice.Later[n-1]; last.Cluster.Lineage != choice.Backup.Cluster.Lineage && !last.Trusted() {
			err := fmt.Errorf("the standby does not follow the cluster's newest lineage (cluster history), "+
				"because that lineage's last backup is suspicious (may lack data): backup %s %s", last.ID, last.Suspicious)
			return fail.WithHint(err, "if this is expected: etcdha snapshot accept %s", last.ID)
		}
	}
	return fail.ReplaceHint(choice.Unreadable, "take a new backup")
}
