package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// Report is a record that a backup was verified or rehearsed.
type Report struct {
	Format int       `json:"format"`
	Backup string    `json:"backup"` // the backup's id
	Kind   string    `json:"kind"`
	Name   string    `json:"name"` // the report's path within the backup's directory
	Time   time.Time `json:"time"`
	Passed bool      `json:"passed"`
	Checks Checks    `json:"checks"`
	Etcdha string    `json:"etcdha"`
}

// Kinds of report.
const (
	ReportVerification = "verification"
	ReportRehearsal    = "rehearsal"
)

// Reached reports whether the named check passed.
func (r *Report) Reached(rung string) bool {
	return slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Name == rung && c.Verdict == Match })
}

// isFull reports whether the structure of the db was checked. This is true of every rehearsal, because it restores the db.
func (r *Report) isFull() bool { return r.Kind == ReportRehearsal || r.Reached(RungStructure) }

// Sound reports whether the checks found the snapshot itself intact. It ignores a mismatch with a live member, and
// damaged reports or host files.
func (r *Report) Sound() bool {
	return r.Passed || !slices.ContainsFunc(r.Checks, func(c Check) bool {
		ignored := c.Name == RungLive || c.Name == RungReports || c.Name == RungFiles
		return c.Verdict == Mismatch && !ignored
	})
}

// maxNameAttempts is the number of names that AddReport tries if other reports have the same timestamp.
const maxNameAttempts = 1000

// AddReport stores a report with the backup. The timestamp in the new report's name is later than in all existing
// names, even if an earlier writer's clock was ahead.
func (c *Catalog) AddReport(ctx context.Context, b *Backup, r Report) error {
	r.Format = Format
	r.Backup = b.ID
	r.Passed = r.Checks.Err() == nil
	r.Time = r.Time.UTC()

	at := r.Time
	for _, key := range b.reports {
		if before, ok := reportTime(key); ok && before.After(at) {
			at = before.Add(time.Second)
		}
	}

	// Reports are never overwritten. If the name is taken, advance its timestamp by one second.
	for range maxNameAttempts {
		r.Name = path.Join(reportsDir, at.UTC().Format(timeFormat)+"-"+r.label()+".json")
		key := path.Join(b.prefix, r.Name)
		err := c.putRecord(ctx, key, r)
		if err == nil {
			b.reports = append(b.reports, key)
			return nil
		}
		if !errors.Is(err, storage.ErrExist) {
			return fmt.Errorf("save the %s report of backup %s: %w", r.Kind, b.ID, err)
		}
		at = at.Add(time.Second)
	}

	return fmt.Errorf("save the %s report of backup %s: %w", r.Kind, b.ID, storage.ErrExist)
}

// Examined returns when the newest report of the given kinds was written, or zero if unknown.
//
// It normally takes the time from the report's name. If that time is in the future, Examined reads the time from the report's
// content instead. A name can have a future time because it must sort after the names of all earlier reports, even if a wrong
// clock produced those names.
func (c *Catalog) Examined(ctx context.Context, b *Backup, kinds ...string) (time.Time, error) {
	at := b.ReportedAt(kinds...)
	if !c.IsFuture(at) {
		return at, nil
	}

	for _, key := range slices.Backward(b.reports) {
		if !isOfKind(key, kinds) {
			continue
		}

		r, err := c.readReport(ctx, b, key)
		switch {
		case errors.Is(err, fail.ErrVerification), errors.Is(err, ErrNewerFormat):
			continue
		case err != nil:
			return time.Time{}, err
		case !c.IsFuture(r.Time):
			return r.Time, nil
		}
		return time.Time{}, nil
	}

	return time.Time{}, nil
}

// storedOnly appears in the name of a successful report that checked only the stored bytes, and not the db inside them. A
// search for more thorough reports can skip such a report without reading it. Earlier etcdha versions did not add this marker.
const storedOnly = "stored-"

func (r *Report) label() string {
	if r.Sound() && !r.isFull() {
		return storedOnly + r.Kind
	}
	return r.Kind
}

// HasFullReport reports whether the names of the backup's reports allow that one of them has checked more than the stored bytes.
func (b *Backup) HasFullReport() bool {
	return slices.ContainsFunc(b.reports, func(key string) bool { return !strings.Contains(path.Base(key), storedOnly) })
}

func isOfKind(key string, kinds []string) bool {
	return slices.ContainsFunc(kinds, func(kind string) bool { return strings.HasSuffix(key, "-"+kind+".json") })
}

// reportTime parses the timestamp in the name of a report.
func reportTime(key string) (time.Time, bool) {
	at, _, _ := strings.Cut(path.Base(key), "-")
	t, err := time.Parse(timeFormat, at)
	return t, err == nil
}

// Conclude adds a report and returns an error if one of its checks failed, or if the
// report could not be stored.
func (c *Catalog) Conclude(ctx context.Context, b *Backup, r Report) error {
	err := c.AddReport(ctx, b, r)
	if failed := r.Checks.Err(); failed != nil {
		return errors.Join(failed, err)
	}
	if err != nil {
		return fmt.Errorf("the checks passed, but the report could not be saved: %w", err)
	}
	return nil
}

// LatestReport returns the report that determines the backup's status, or nil. It considers only reports of the given kinds.
//
// It returns the newest report that either failed, or checked the structure of the db. If there is no such report, it falls
// back to a successful report that checked only the stored bytes. That is weaker evidence, because it merely shows that the
// bytes are unchanged.
func (c *Catalog) LatestReport(ctx context.Context, b *Backup, kinds ...string) (*Report, error) {
	newest := "" // the key of the newest report that checked only the stored bytes
	for _, key := range slices.Backward(b.reports) {
		if !isOfKind(key, kinds) {
			continue
		}

		if !strings.Contains(path.Base(key), storedOnly) {
			r, err := c.readReport(ctx, b, key)
			if err != nil || !r.Sound() || r.isFull() {
				return r, err
			}
		}
		newest = cmp.Or(newest, key)
	}

	if newest == "" {
		return nil, nil
	}
	return c.readReport(ctx, b, newest)
}

func (c *Catalog) readReport(ctx context.Context, b *Backup, key string) (*Report, error) {
	if r := b.cachedReport(key); r != nil {
		return r, nil
	}

	data, err := c.readSmall(ctx, key)
	if err != nil {
		return nil, err
	}
	return parseReport(b, key, data)
}

func parseReport(b *Backup, key string, data []byte) (*Report, error) {
	r := new(Report)
	if err := decodeRecord(data, r); err != nil {
		return nil, fmt.Errorf("report %s: %w", key, err)
	}
	return r, b.checkRecordKey(key, r.Backup, r.Name)
}

// checkRecordKey checks that a record's backup id and name match the key under which it is stored. This detects a
// record that was moved to another backup, or renamed and thereby reordered.
func (b *Backup) checkRecordKey(key, id, name string) error {
	if id != b.ID || path.Join(b.prefix, name) != key {
		return fail.Verificationf("%s is in the wrong place: its content says that it is the file %q of backup %q", key, name, id)
	}
	return nil
}

// FoundDamaged reports whether the result of [Catalog.LatestReport] shows the backup to be damaged. A report that is
// itself damaged is not evidence.
func (c *Catalog) FoundDamaged(ctx context.Context, b *Backup) (bool, error) {
	r, err := c.LatestReport(ctx, b, ReportVerification, ReportRehearsal)
	if errors.Is(err, storage.ErrUnavailable) {
		return false, err
	}
	return r != nil && !r.Sound(), nil
}
