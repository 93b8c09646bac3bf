package fleet

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/restore/recovery"
)

// storesOf returns the indexes of the stores that a host can read. The list begins with a store that holds the backup that
// the host has chosen. If several stores hold that backup, it begins with the store whose copy has been verified.
func (f *Fleet) storesOf(h *recovery.Host) []int {
	if h.Backup == nil || h.Backup.IsFile {
		return f.allStores()
	}

	first := h.Backup.Store.Index
	if f.backup != nil && slices.Contains(h.Backup.Copies, f.backup.Store) {
		first = f.backup.Store.Index
	}

	isOmitted := func(i int) bool { return i == first || slices.Contains(h.Backup.Failed, i) }
	return append([]int{first}, slices.DeleteFunc(f.allStores(), isOmitted)...)
}

func (f *Fleet) allStores() (indexes []int) {
	for i := range f.Settings.Backups.Stores {
		indexes = append(indexes, i)
	}
	return indexes
}

// write runs a request against each store in turn until it succeeds. It begins with the store that holds the backup that
// the host has chosen.
func (f *Fleet) write(ctx context.Context, r remote.Request, on *recovery.Host, progress func(string)) (_ string, all error) {
	c := f.connection(on)
	for _, store := range slices.Concat(f.storesOf(on), on.Backup.Failed) {
		printed, err := c.Run(ctx, f.withStores(r, c, store), progress)
		if _, isOfCommand := errors.AsType[*remote.Failure](err); !isOfCommand {
			return printed, err
		}
		all = errors.Join(all, err)
	}
	return "", all
}

// save takes a backup to one store, and copies it to the others.
func (f *Fleet) save(ctx context.Context, r remote.Request, on *recovery.Host, progress func(string)) error {
	for _, name := range on.MissingFiles {
		f.Log.Warn("a configured host file is missing, so the new backup will not include it", "host", on.Name, "file", name)
	}

	if _, err := f.write(ctx, r, on, progress); err != nil || len(f.allStores()) == 1 {
		return err
	}

	c := f.connection(on)
	r = f.withStores(etcdha(r.Limit, "recover", "look", "--copy", "--cluster="+on.Backup.Name), c, f.allStores()...)
	if _, err := c.Run(ctx, r, progress); err != nil {
		f.Log.Warn("the new backup could not be copied to all stores", "error", err, "hint",
			advice.Hintf("when the stores work again: %s", advice.Command("etcdha snapshot save")))
	}
	return context.Cause(ctx)
}

// RecordTried writes a record to one of the stores, which says that a recovery or its dry run has succeeded.
func (f *Fleet) RecordTried(ctx context.Context, on *recovery.Host) error {
	_, err := f.write(ctx, etcdha(time.Minute, "recover", "look", "--tried"), on, nil)
	return err
}

// dropStores makes the recovery ignore the stores, and use only the data on the hosts.
func (f *Fleet) dropStores(why error) {
	f.Settings.Backups = remote.Backups{}
	f.backup = nil
	for _, c := range f.hosts {
		c.report.Backup = nil
		c.report.BackupErr = why.Error()
		c.hasReadStores = true
	}
}

// VerifyHere verifies the newest backup of each store on the local host, using the same settings as a recovery step. It
// does not lock the host.
func (f *Fleet) VerifyHere(ctx context.Context) error {
	f.Holder = remote.Holder{}
	defer f.Close()

	local, err := f.Reach(ctx, remote.Target{Address: "localhost"})
	if err != nil {
		return err
	}

	c := &hostConn{Machine: local, isConfigured: true}
	if err := f.fetchReport(ctx, c, recovery.Query{}); err != nil || c.report.Backup == nil {
		return cmp.Or(err, errors.New(c.report.BackupErr))
	}

	c.report.Workspace += "-check" // a running recovery may be using the default workspace
	verify := etcdha(recovery.Restore.Limit(c.report.Backup.Size), "snapshot", "verify", "latest")
	for _, store := range f.allStores() {
		_, failed := c.Run(ctx, f.withStores(verify, c, store), nil)
		err = errors.Join(err, failed)
	}
	return err
}
