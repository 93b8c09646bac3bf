package host

import (
	"context"
	"log/slog"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// diskTimeout limits the time to read the members in a data directory, which takes milliseconds. The disk may be what stops etcd.
const diskTimeout = 2 * time.Second

// DB is what the db of an etcd on this host has. It is empty if the db cannot be read.
type DB struct {
	dbfile.Content
	Revision int64
}

// ReadDB reads the db of an etcd that may run. It gives up after diskTimeout, and only logs errors.
func ReadDB(ctx context.Context, log *slog.Logger, name string) DB {
	ctx, cancel := context.WithTimeout(ctx, diskTimeout)
	defer cancel()
	read, err := timer.Within(ctx, log, 0, func() (found DB, err error) {
		err = dbfile.View(name, func(db *dbfile.File) error {
			content, err := db.Content(ctx)
			if err != nil {
				return err
			}
			last, err := db.LastRevision(ctx)
			found = DB{*content, max(last, content.CompactRevision)}
			return err
		})
		return found, err
	})
	if err != nil {
		log.Debug("cannot read the etcd db on this host", "file", name, "error", err)
		return DB{}
	}
	return read
}
