package jobs

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
)

func runOf(job jobname.Name, slot time.Time, mayAct func() error) cronjobs.Run {
	return cronjobs.Run{Job: job, Slot: slot, Attempt: 1, MayAct: mayAct}
}

// A backup of a host whose clock was ahead does not count for any slot.
func TestBackupDatedInTheFuture(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.ahead.Store(int64(24 * time.Hour))
	w.save(1)
	w.ahead.Store(0)
	slot := w.slot()
	w.mustDo(jobname.Snapshot, slot)
	if ids := w.ids("local"); len(ids) != 2 {
		t.Errorf("backups %q", ids)
	}
	w.mustDo(jobname.Snapshot, slot)
	if ids := w.ids("local"); len(ids) != 2 {
		t.Errorf("not one new backup for the slot: %q", ids)
	}
}

func TestDaemonAndCatalogAgreeOnTheFuture(t *testing.T) {
	w := newStoresWorld(t, "local")
	worker, catalog := w.worker(), w.openStore("local").Catalog

	for ahead, want := range map[time.Duration]bool{3 * time.Minute: false, 7 * time.Minute: true} {
		date := w.now().Add(ahead)
		if worker.isFuture(date) != want || catalog.IsFuture(date) != want {
			t.Errorf("%s ahead: the daemon says %t, the catalog %t", ahead, worker.isFuture(date), catalog.IsFuture(date))
		}
	}
}

// A record that is dated in the future does not hide the current ones.
func TestRecordDatedInTheFuture(t *testing.T) {
	w := newStoresWorld(t, "s3", "local")
	worker := w.worker()
	now := w.now().Truncate(time.Hour).UTC()
	w.must(worker.Add(t.Context(), recordOf(jobname.Verify, now)))
	w.must(worker.Add(t.Context(), recordOf(jobname.Verify, now.AddDate(0, 0, 1))))
	if r, err := worker.Last(t.Context(), jobname.Verify); err != nil || !r.Slot.Equal(now) {
		t.Errorf("%+v, %v", r, err)
	}
}

// A record of an instance whose clock is a little ahead counts, so that its slot is not run twice.
func TestRecordSlightlyAhead(t *testing.T) {
	w := newStoresWorld(t, "s3", "local")
	worker := w.worker()
	now := w.now().Truncate(time.Second).UTC()
	w.must(worker.Add(t.Context(), recordOf(jobname.Prune, now.Add(-time.Hour))))
	w.must(worker.Add(t.Context(), recordOf(jobname.Prune, now.Add(2*time.Minute))))
	if r, err := worker.Last(t.Context(), jobname.Prune); err != nil || !r.Slot.Equal(now.Add(2*time.Minute)) {
		t.Errorf("%+v, %v", r, err)
	}
}

// A store that was unavailable when a record was written gets it later.
func TestMissingRecordIsCopied(t *testing.T) {
	w := newStoresWorld(t, "s3", "local")
	w.ahead.Store(int64(time.Until(aSlot.Add(time.Hour))))
	back := w.away("local")
	w.must(w.worker().Add(t.Context(), recordOf(jobname.Verify, aSlot)))
	back()
	want, err := w.worker().Last(t.Context(), jobname.Verify)
	w.must(err)
	w.away("s3")
	w.lastIs(w.worker(), "without s3", want)
}

// Reports that are dated in the future do not count for the current slots.
func TestReportsDatedInTheFuture(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	id, tomorrow := w.save(1)[0], w.now().AddDate(0, 0, 1) // one time for all, since reports are named by the second
	for _, kind := range []string{snapshot.ReportRehearsal, snapshot.ReportVerification} {
		w.must(w.openStore("local").AddReport(t.Context(), w.backups("local")[0], snapshot.Report{
			Kind: kind, Time: tomorrow, Checks: snapshot.Checks{{Name: snapshot.RungStructure, Verdict: snapshot.Match}},
		}))
	}

	slot := w.slot()
	for range 2 { // the second run has nothing to do
		w.mustDo(jobname.VerifySample, slot)
		w.mustDo(jobname.Rehearse, slot)
	}
	got, want := w.reports("local", id), []string{"rehearsal.json", "verification.json", "rehearsal.json", "stored-verification.json"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("reports %q, want %q", got, want)
	}

	w.mustDo(jobname.Verify, slot)
	w.mustDo(jobname.Verify, slot)
	if n := len(w.reports("local", id)); n != 4 { // a rehearsal also stores a verification
		t.Errorf("%d reports", n)
	}
}

// Reports of an instance whose clock is a little ahead count.
func TestReportsSlightlyAhead(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	id := w.save(1)[0]
	for _, kind := range []string{snapshot.ReportRehearsal, snapshot.ReportVerification} {
		w.must(w.openStore("local").AddReport(t.Context(), w.backups("local")[0], snapshot.Report{
			Kind: kind, Time: w.now().Add(2 * time.Minute), Checks: snapshot.Checks{{Name: snapshot.RungStructure, Verdict: snapshot.Match}},
		}))
	}
	slot := w.slot()
	for _, job := range []jobname.Name{jobname.VerifySample, jobname.Verify, jobname.Rehearse} {
		w.mustDo(job, slot)
	}
	if got := w.reports("local", id); len(got) != 2 {
		t.Errorf("reports %q", got)
	}
}

// A rehearsal of an older backup by hand does not replace the rehearsal of the slot.
func TestOlderBackupRehearsedByHand(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	ids := w.save(2)
	slot := w.slot()
	worker, v := w.worker(), w.openStore("local")
	w.must(worker.rehearseOne(t.Context(), cronjobs.Run{}, v, w.backups("local")[0]))
	if summary := w.mustDo(jobname.Rehearse, slot); !strings.HasPrefix(summary, "local: "+ids[1]+" restored and compared in ") {
		t.Errorf("summary %q", summary)
	}
}

// An unencrypted backup that was taken by hand is not copied to another store if the configuration encrypts
// backups.
func TestUnencryptedBackupIsNotCopied(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	both := w.config.Stores
	slot := w.slot()
	w.config.Stores = both[1:]
	w.mustDo(jobname.Snapshot, slot)
	plain := w.ids("local")[0]

	key, err := age.GenerateX25519Identity()
	w.must(err)
	w.config.Stores = both
	w.config.Encryption = config.Encryption{Recipients: []string{key.Recipient().String()}, SignKeyFile: w.signKeys()[0]}
	if r, err := w.worker().Unrecorded(t.Context(), nil); r != nil || err != nil {
		t.Errorf("counts as a run: %+v, %v", r, err)
	}
	w.mustDo(jobname.Snapshot, slot)
	for _, b := range w.backups("s3") {
		if b.ID == plain || b.Encryption == nil {
			t.Errorf("in s3: %s, encryption %+v", b.ID, b.Encryption)
		}
	}
	w.mustDo(jobname.Snapshot, slot)
	if a, b := w.ids("s3"), w.ids("local"); len(a) != 1 || len(b) != 2 {
		t.Errorf("in s3 %q, in local %q", a, b)
	}
	summary := w.mustDo(jobname.Verify, w.slot())
	if !strings.Contains(summary, "0 sound, 1 intact but not decrypted, because no private key matches") ||
		!strings.Contains(summary, "1 sound, 1 intact but not decrypted") {
		t.Errorf("without an identity: %q", summary)
	}
}

// signKeys creates a key pair, and returns the files of the private and the public key.
func (w *world) signKeys() [2]string {
	w.Helper()
	public, private, err := ed25519.GenerateKey(rand.NewChaCha8([32]byte{byte(len(w.log.String()))}))
	w.must(err)
	dir := w.TempDir()
	names := [2]string{filepath.Join(dir, "sign.pem"), filepath.Join(dir, "verify.pem")}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	w.must(err)
	w.must(os.WriteFile(names[0], pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600))
	der, err = x509.MarshalPKIXPublicKey(public)
	w.must(err)
	w.must(os.WriteFile(names[1], pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), 0o600))
	return names
}

// Keys with which the daemon could not read its own backups are refused.
func TestKeyMismatch(t *testing.T) {
	w := newStoresWorld(t)
	own := w.signKeys()
	w.log.WriteString("another seed")
	other := w.signKeys()

	for name, c := range map[string]struct {
		encryption config.Encryption
		refused    string
	}{
		"both":       {config.Encryption{SignKeyFile: own[0], VerifyKeyFiles: []string{other[1], own[1]}}, ""},
		"only signs": {config.Encryption{SignKeyFile: own[0]}, ""},
		"public key of another pair": {config.Encryption{SignKeyFile: own[0], VerifyKeyFiles: []string{other[1]}},
			"verifyKeyFiles does not include the public key for signKeyFile"},
		"no signing key": {config.Encryption{VerifyKeyFiles: []string{own[1]}}, "is set without a signKeyFile"},
	} {
		_, err := New(config.Cluster{Name: "c", Encryption: c.encryption}, w.worker().Options)
		switch {
		case c.refused == "" && err != nil:
			t.Errorf("%s: %v", name, err)
		case c.refused != "" && (!errors.Is(err, fail.ErrUsage) || !strings.Contains(err.Error(), c.refused)):
			t.Errorf("%s: got %v, want a usage error with %q", name, err, c.refused)
		case c.refused != "" && fail.Hint(err).IsZero():
			t.Errorf("%s: %v has no hint", name, err)
		}
	}
}
