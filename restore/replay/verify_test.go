package replay

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/storage"
)

func TestOnlyAFullVerificationReadsTheLogBeforeTheOldestBackup(t *testing.T) {
	l := usualLineage(t)
	l.backups = l.backups[1:]
	flipLastByte(l.segmentFile(1))

	_, err := l.history().VerifyStored(t.Context())
	expect.ErrorIs(t, err, fail.ErrVerification)
	_, err = l.history().VerifyReachable(t.Context())
	expect.NoError(t, err)

	flipLastByte(l.segmentFile(4))
	_, err = l.history().VerifyReachable(t.Context())
	expect.ErrorIs(t, err, fail.ErrVerification)
}

func TestEachSpanIsProvenFromItsOldestBackupThatCanBeDecrypted(t *testing.T) {
	l := newLineage(t)
	l.backUp(toLostKey())
	l.capture(l.put("3"))
	l.backUp(plain)
	l.capture(l.put("4"))
	l.backUp(plain)
	l.capture(l.put("5"))
	l.put("6 is not captured")
	l.backUp(plain)
	l.capture(l.put("7"))

	var proofs []string
	for _, m := range must.Get(l.history().Proofs(t.Context())) {
		proofs = append(proofs, fmt.Sprint(m.Backup.Revision, " to ", m.Revision))
	}
	expect.Equal(t, "replayed revisions", proofs, []string{"3 to 5", "6 to 7"})

	l.store.unavailable = l.backups[1].ID
	_, err := l.history().Proofs(t.Context())
	expect.ErrorIs(t, err, storage.ErrUnavailable)
}

func TestAPruneSinceTheHistoryWasReadIsNoticed(t *testing.T) {
	for _, test := range []struct {
		name    string
		removed func(*lineage) string
		want    bool
	}{
		{"only a later backup", func(l *lineage) string { return filepath.Dir(l.backupFile(1)) }, false},
		{"the backup", func(l *lineage) string { return filepath.Dir(l.backupFile(0)) }, true},
		{"the first segment", func(l *lineage) string { return l.segmentFile(1) }, true},
		{"the whole log", func(l *lineage) string { return filepath.Dir(l.segmentFile(1)) }, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			l := usualLineage(t)
			h := l.history()

			expect.NoError(t, os.RemoveAll(test.removed(l)))

			expect.Equal(t, "was pruned", h.WasPruned(t.Context(), h.At(3)), test.want)
		})
	}
}
