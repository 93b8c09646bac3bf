package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// followedStores holds the stores that "restore follow" polls for the newest backup and changes.
type followedStores struct {
	call        *cmdline.Call
	options     *option.Store
	stores      *source.Stores // nil until opened, and after all stores have failed
	reopenAfter time.Time      // when to retry the failed stores
	lineage     string         // the lineage that the standby follows; "" before its first backup
	warned      []source.Passed
}

// reopenShare limits retries of failed stores to one tenth of the running time of "restore follow". The limit is needed because
// "restore follow" cannot update its local db while it waits for a retry.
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

	for _, s := range f.stores.Open {
		s.Catalog.ListOnce() // each call has to see the new backups
	}

	first := f.stores.Open[0].Catalog
	choice, err := f.stores.Choose(ctx, source.Query{
		Ref: source.Now, Unattended: true, Standby: f.lineage,
		Skip: func(s source.Store, l snapshot.Listing) bool { return skip(s.Catalog, l.ID) },
	})
	// Turn a usage error into a plain error, because "restore follow" exits on usage errors.
	if errors.Is(err, fail.ErrUsage) {
		err = fmt.Errorf("no usable backup: %s", err.Error())
	}
	if err != nil {
		// Reopen the stores on the next call. Opening a store also finds locked backups that were recently deleted or
		// overwritten.
		f.stores = nil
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

// doubtOf returns an error that explains why the cluster may have newer data than the chosen backup and its changes. It returns
// nil if there is no such doubt.
func doubtOf(choice *source.Choice) error {
	if n := len(choice.Later); n > 0 {
		if last := choice.Later[n-1]; last.Cluster.Lineage != choice.Backup.Cluster.Lineage && !last.Trusted() {
			err := fmt.Errorf("the standby does not follow the cluster's newest lineage (cluster history), "+
				"because that lineage's last backup is suspicious (may lack data): backup %s %s", last.ID, last.Suspicious)
			return fail.WithHint(err, "if this is expected: %s", advice.Command("etcdha snapshot accept "+last.ID))
		}
	}
	return fail.ReplaceHint(choice.Unreadable, "take a new backup")
}
