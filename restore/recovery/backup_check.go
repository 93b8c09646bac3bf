package recovery

import (
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// This file decides whether the chosen backup can be restored up to the revision that the user wants.

// checkBackup returns an error if the backup cannot be restored. A damaged or suspicious change log is an error unless
// the user has chosen a revision.
func (v *View) checkBackup() error {
	b := v.Backup
	wantsNewest := v.Revision == 0
	wantsBackupOnly := v.Revision == b.Revision
	isCovered := b.Revision <= v.Revision && v.Revision <= b.Log.Revision

	switch {
	case !b.Opens:
		return fail.WithHint(fail.Usagef("backup %s is encrypted, and none of the provided keys can decrypt it", b.ID),
			"pass --identity FILE with one of these keys: %s\nif the recovery key was replaced, use the newest recovery key",
			strings.Join(b.Keys, ", "))
	case wantsNewest && b.Unavailable != "":
		return fail.WithHint(fmt.Errorf("a backup that is newer than %s is unavailable: %s", b.ID, b.Unavailable),
			"repeat the command; if the store keeps failing, add --rev %d to recover without the newer backup. "+
				"Changes after that revision are then not restored", b.Log.Revision)
	case wantsNewest && b.Log.Damage != "":
		return fail.WithHint(fail.Verificationf("some changes after backup %s cannot be restored: %s", b.ID, b.Log.Damage),
			"to restore only the changes that can be verified (up to %s), add --rev %d", formatTime(b.Log.Until), b.Log.Revision)
	case !wantsBackupOnly && b.Log.Unread != "":
		return fail.WithHint(fmt.Errorf("cannot read the changes after backup %s: %s", b.ID, b.Log.Unread),
			"repeat the command; if the store keeps failing, add --rev %d to restore the backup without the later changes", b.Revision)
	case wantsNewest && b.Log.Suspicion != "" && b.Log.Revision > b.Revision:
		return fail.WithHint(fail.Unsafef("the cluster may have lost data after backup %s: %s", b.ID, b.Log.Suspicion),
			"choose the revision to restore, between --rev %d (the backup) and --rev %d (the last change); "+
				"%s shows the changes in that range", b.Revision, b.Log.Revision, advice.Command("etcdha snapshot log"))
	case !wantsNewest && !isCovered:
		return fail.WithHint(fail.Usagef("--rev %d: backup %s and its change log cover only the revisions from %d to %d", v.Revision,
			b.ID, b.Revision, b.Log.Revision),
			"omit --rev to restore the newest revision; for an older revision, see %s", advice.Command("etcdha restore --help"))
	}
	return b.ContentErr
}
