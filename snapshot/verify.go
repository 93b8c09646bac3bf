package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Verification is the result of verifying a snapshot. DB and Report are nil if the
// snapshot is too damaged to be read.
type Verification struct {
	Checks Checks
	DB     *dbfile.File
	Report *dbfile.Report

	decryptErr error // why a backup cannot be decrypted
}

// Readable returns nil if the content of the snapshot could be read. It returns an error
// if the snapshot is damaged, or encrypted and there is no identity that opens it.
func (v *Verification) Readable() error {
	if v.Report != nil {
		return nil
	}
	if err := v.Checks.ContentErr(); err != nil {
		return err
	}
	if v.decryptErr != nil {
		return v.decryptErr
	}
	return fail.WithHint(errors.New("the backup is encrypted"), "give an identity (private key) to decrypt the backup")
}

// Verify checks the digest, structure and records of the plain snapshot in r, which is size bytes long. It reports
// damage as a Check with the verdict Mismatch. It returns an error only if the snapshot could not be checked.
func Verify(ctx context.Context, r io.ReaderAt, size int64, now func() time.Time) (*Verification, error) {
	v := new(Verification)
	db, err := dbfile.Open(r, size)
	if err != nil {
		return v, v.add(RungStructure, err, "", 0)
	}
	v.DB = db

	// Compute the digest while inspecting the pages. Hashing is CPU-bound and inspection is disk-bound, so they overlap well.
	type result struct {
		err  error
		took time.Duration
	}
	digest := make(chan result, 1)
	go func() {
		start := now()
		err := func() (err error) {
			defer fail.Catch(&err)
			return db.Digest(ctx)
		}()
		digest <- result{err, now().Sub(start)}
	}()

	start := now()
	inspectErr := v.inspect(ctx)
	took := now().Sub(start)

	d := <-digest
	if err := v.add(RungDigest, d.err, "SHA-256 equals the trailer", d.took); err != nil {
		return v, err
	}
	return v, v.addInspection(inspectErr, took)
}

// verifyContent checks the structure and records of a snapshot whose digest was checked while
// it was read.
func verifyContent(ctx context.Context, r io.ReaderAt, size int64, now func() time.Time) (*Verification, error) {
	v := &Verification{Checks: Checks{{Name: RungDigest, Verdict: Match, Detail: "SHA-256 of the stream equals the trailer"}}}
	db, err := dbfile.Open(r, size)
	if err != nil {
		return v, v.add(RungStructure, err, "", 0)
	}
	v.DB = db

	start := now()
	err = v.inspect(ctx)
	return v, v.addInspection(err, now().Sub(start))
}

func (v *Verification) inspect(ctx context.Context) error {
	// Only a streamed snapshot, which has a digest, must pass CheckSnapshotForm. A db that was copied from a data directory can be
	// intact and still fail that check.
	if v.DB.HasDigest() {
		if err := v.DB.CheckSnapshotForm(); err != nil {
			return err
		}
	}

	report, err := v.DB.Inspect(ctx)
	if err == nil {
		v.Report = report
	}
	return err
}

func (v *Verification) addInspection(err error, took time.Duration) error {
	if e, ok := errors.AsType[*dbfile.CorruptError](err); ok && e.Record {
		v.Checks = append(v.Checks, Check{Name: RungStructure, Verdict: NotComparable,
			Detail: "the pages up to the damaged record are valid; the remaining pages were not read", Seconds: took.Seconds()})
		return v.add(RungRecords, err, "", took)
	}
	if err != nil {
		return v.add(RungStructure, err, "", took)
	}

	r := v.Report
	pages := r.TotalSize / r.PageSize
	_ = v.add(RungStructure, nil, fmt.Sprintf("%d pages, %d free", pages, r.FreePages), took)
	records, keys := english.Plural(int(r.Records), "record", ""), english.Plural(int(r.TotalKeys), "key", "")
	return v.add(RungRecords, nil, fmt.Sprintf("%s, %s, revision %d", records, keys, r.Revision), took)
}

// add appends the result of a check: Match if err is nil, or Mismatch if err indicates damage. It returns any other error.
func (v *Verification) add(rung string, err error, passed string, took time.Duration) error {
	check := Check{Name: rung, Verdict: Match, Detail: passed, Seconds: took.Seconds()}
	switch {
	case err == nil:
	case errors.Is(err, dbfile.ErrNoDigest):
		check.Verdict = Mismatch
		check.Detail = "no digest trailer: the checksum cannot be verified"
	case errors.Is(err, dbfile.ErrCorrupt):
		check.Verdict = Mismatch
		check.Detail = err.Error()
	default:
		return err
	}

	v.Checks = append(v.Checks, check)
	return nil
}
