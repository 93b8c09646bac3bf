// Package exposed finds backups that other users of this host can change.
package exposed

import (
	"context"
	"log/slog"
	"net/url"
	"os"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
)

// patience limits the wait for a share whose server is gone. Those who use the store report that.
const patience = time.Second

// Warn logs a warning if the store is a directory in which every user can
// write: they could delete or replace backups.
func Warn(log *slog.Logger, store string) {
	u, err := url.Parse(store)
	if err != nil || u.Scheme != "file" && u.Scheme != "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	fi, err := timer.Within(ctx, log, 0, func() (os.FileInfo, error) { return os.Stat(u.Path) })
	if err == nil && fi.Mode().Perm()&0o002 != 0 {
		log.Warn("every user of this host can remove or replace the backups in this store; to prevent this, run chmod o-w DIRECTORY",
			"store", store)
	}
}
