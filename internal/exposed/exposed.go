// Package exposed finds backups that other users of this host can change.
package exposed

import (
	"log/slog"
	"net/url"
	"os"
)

// Warn logs a warning if the store is a directory in which every user can
// write: they could delete or replace backups.
func Warn(log *slog.Logger, store string) {
	u, err := url.Parse(store)
	if err != nil || u.Scheme != "file" && u.Scheme != "" {
		return
	}
	if fi, err := os.Stat(u.Path); err == nil && fi.Mode().Perm()&0o002 != 0 {
		log.Warn("every user of this host can remove or replace the backups in this store; to prevent this, run chmod o-w DIRECTORY",
			"store", store)
	}
}
