// Package exposed finds backups that other users of this host can change.
package exposed

import (
	"context"
	"log/slog"
	"net/url"
	"os"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/timer"
)

// statTimeout is the timeout for inspecting the store directory, which may be on an unreachable network share. A timeout is
// not logged, because the code that uses the store reports the problem.
const statTimeout = time.Second

// Warn logs a warning if the store is a world-writable directory, because any user could then delete or replace backups.
func Warn(log *slog.Logger, store string) {
	u, err := url.Parse(store)
	if err != nil || u.Scheme != "file" && u.Scheme != "" {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), statTimeout)
	defer cancel()
	fi, err := timer.Within(ctx, log, 0, func() (os.FileInfo, error) { return os.Stat(u.Path) })
	if err == nil && fi.Mode().Perm()&0o002 != 0 {
		log.Warn("every user of this host can remove or replace the backups in this store",
			"store", store, "hint", advice.Hintf("to prevent this, run %s", advice.Command("chmod o-w DIRECTORY")))
	}
}
