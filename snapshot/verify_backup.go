package snapshot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// VerifyBackup verifies a backup's records, its stored bytes and its plain snapshot. It writes the snapshot to a spool
// in spoolDir and returns the spool for further checks. The caller closes the spool. The spool is nil if the stored
// bytes are damaged or no identity can decrypt them.
//
// Damage is reported by [Checks.Err] and [Verification.Readable], not by the returned error. Do not use the
// Verification if the error is not nil.
func (c *Catalog) VerifyBackup(ctx context.Context, b *Backup, spoolDir string, now func() time.Time) (*Verification, *Spool, error) {
	checks, err := c.checkRecords(ctx, b)
	if err != nil {
		return nil, nil, err
	}

	if !c.CanOpen(b) {
		check, err := c.verifySealed(ctx, b, now)
		sealed := withIdentityHint(b, fail.As(seal.ErrNoIdentity, errors.New("the backup is encrypted")))
		return &Verification{Checks: append(checks, check...), decryptErr: sealed}, nil, err
	}

	spool, check, err := c.spoolAndCheck(ctx, b, spoolDir, now)
	var sealed error
	if errors.Is(err, seal.ErrNoIdentity) { // none of the identities can decrypt the backup
		sealed = err
		check, err = c.verifySealed(ctx, b, now)
	}
	checks = append(checks, check...)
	if err != nil || spool == nil {
		return &Verification{Checks: checks, decryptErr: sealed}, nil, err
	}

	v, err := verifyContent(ctx, spool, spool.Size(), now)
	if err != nil {
		_ = spool.Close()
		return nil, nil, err
	}

	v.Checks[0].Detail = "SHA-256 equals the trailer and the manifest"
	v.Checks = append(checks, v.Checks...)
	v.compareManifest(b.Manifest)
	return v, spool, nil
}

// checkRecords verifies two kinds of small file that are stored with a backup: reports, which hold the results of earlier
// verifications, and holds, which protect the backup from pruning. No other check would detect damage to these files.
func (c *Catalog) checkRecords(ctx context.Context, b *Backup) (Checks, error) {
	if len(b.reports)+len(b.holds) == 0 {
		return nil, nil
	}

	check := Check{Name: RungReports, Verdict: Match, Detail: fmt.Sprintf("%d, all unchanged", len(b.reports)+len(b.holds))}
	var damaged []error
	for _, key := range slices.Concat(b.reports, b.holds) {
		_, err := c.readRecord(ctx, b, key)
		if err != nil && !errors.Is(err, fail.ErrVerification) {
			return nil, err
		}
		damaged = append(damaged, err)
	}

	if err := errors.Join(damaged...); err != nil {
		check.Verdict = Mismatch
		check.Detail = err.Error() + ": find the cause, then manually remove the damaged file from the store. " +
			"That file is a report, or a marker from a command such as etcdha snapshot hold or etcdha snapshot accept. " +
			"The other checks show whether the backup itself is intact"
	}
	return Checks{check}, nil
}

// readRecord returns the content of a small file that is stored with backup b: a verification report or a [Hold]. If the
// file is damaged, the error is [fail.ErrVerification].
func (c *Catalog) readRecord(ctx context.Context, b *Backup, key string) ([]byte, error) {
	data, err := c.readSmall(ctx, key)
	if err != nil {
		return nil, err
	}

	if slices.Contains(b.holds, key) {
		return data, checkHold(b, key, data)
	}
	_, err = parseReport(b, key, data)
	return data, err
}

// verifySealed verifies a backup that cannot be decrypted. It checks the stored bytes and marks the other checks as NotAsked.
func (c *Catalog) verifySealed(ctx context.Context, b *Backup, now func() time.Time) (Checks, error) {
	checks, err := c.VerifyStored(ctx, b, now)
	if err != nil {
		return nil, err
	}

	needs := "needs an identity"
	if c.Identities != nil {
		needs = "needs another identity"
	}
	for _, rung := range []string{RungDigest, RungStructure, RungRecords} {
		checks = append(checks, Check{Name: rung, Verdict: NotAsked,
			Detail: needs + ": encrypted to " + strings.Join(b.Encryption.Recipients, ", ")})
	}
	return checks, nil
}

// VerifyStored checks only the stored bytes, which needs no identity and no disk space. It reports damage as a Check
// with the verdict Mismatch.
func (c *Catalog) VerifyStored(ctx context.Context, b *Backup, now func() time.Time) (Checks, error) {
	start := now()
	err := c.CheckStored(ctx, b)
	check, err := storedCheck(b, err, now().Sub(start))
	if err != nil {
		return nil, err
	}

	files, err := c.checkFiles(ctx, b)
	return append(Checks{check}, files...), err
}

// storedCheck converts the outcome of reading the stored bytes into a Check. Damage becomes a Check with the verdict Mismatch.
// Any other error is returned.
func storedCheck(b *Backup, err error, took time.Duration) (Check, error) {
	check := Check{Name: RungStored, Verdict: Match, Detail: fmt.Sprintf("%d bytes, SHA-256 matches the manifest", b.Stored.Size),
		Seconds: took.Seconds()}
	if errors.Is(err, fail.ErrVerification) {
		check.Verdict = Mismatch
		check.Detail = err.Error()
		err = nil
	}
	return check, err
}

// spoolAndCheck fetches b into a new spool and checks its stored objects. The spool is nil if the data is damaged.
func (c *Catalog) spoolAndCheck(ctx context.Context, b *Backup, dir string, now func() time.Time) (*Spool, Checks, error) {
	spool, err := NewSpoolFor(ctx, dir, b.DB.Size+dbfile.DigestSize)
	if err != nil {
		return nil, nil, err
	}

	start := now()
	check, err := storedCheck(b, c.fetchToSpool(ctx, b, spool), now().Sub(start))
	if err != nil || check.Verdict != Match {
		_ = spool.Close()
		spool = nil
	}
	if err != nil {
		return nil, nil, err
	}

	files, err := c.checkFiles(ctx, b)
	if err != nil {
		if spool != nil {
			_ = spool.Close()
		}
		return nil, nil, err
	}

	return spool, append(Checks{check}, files...), nil
}

// compareManifest compares the content of the db with the manifest.
func (v *Verification) compareManifest(m *Manifest) {
	r := v.Report
	if r == nil {
		return
	}

	got := newManifest(r)
	hashesDiffer := got.StatusHash != m.StatusHash || got.HashKV.Hash != m.HashKV.Hash
	if hashesDiffer || got.Revision != m.Revision || got.TotalKeys != m.TotalKeys {
		v.Checks = append(v.Checks, Check{Name: RungRecords, Verdict: Mismatch,
			Detail: fmt.Sprintf("found revision %d, %d keys, hash %08x, but the manifest says revision %d, %d keys, hash %08x",
				got.Revision, got.TotalKeys, got.StatusHash, m.Revision, m.TotalKeys, m.StatusHash)})
	}
}

// Get writes the plain snapshot of a backup to file. It replaces an existing file
// atomically, after every byte was checked against the manifest.
func (c *Catalog) Get(ctx context.Context, b *Backup, file string) error {
	if fi, err := os.Lstat(file); err == nil && !fi.Mode().IsRegular() {
		return fail.Usagef("%s is not a regular file", file)
	}
	if err := diskspace.Check(ctx, filepath.Dir(file), b.DB.Size+dbfile.DigestSize, fileHint); err != nil {
		return err
	}

	f, err := atomicfile.Create(file)
	if err != nil {
		return err
	}
	defer f.Abort()

	spool, err := spoolInto(ctx, f, filepath.Dir(file))
	if err != nil {
		return err
	}
	defer spool.Close()

	if err := c.fetchToSpool(ctx, b, spool); err != nil {
		return err
	}

	spool.End(nil)
	if err := spool.waitFlushed(); err != nil {
		return err
	}
	return f.Commit()
}
