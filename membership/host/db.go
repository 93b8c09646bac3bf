package host

import (
	"context"
	"log/slog"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// diskTimeout limits the time to read a data directory. The read usually takes milliseconds, but the disk may hang.
const diskTimeout = 2 * time.Second

// DB summarizes the db file of an etcd on this host. It is empty if the file cannot be read.
type DB struct {
	dbfile.Content
	Revision int64
}

// ReadDB reads the db of an etcd, which may be running. It gives up after diskTimeout. Errors are logged, not returned.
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
