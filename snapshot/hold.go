package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// Hold is a record that either protects a backup from pruning or ends this protection. Records cannot be changed, so ending a
// hold adds a second record, called a release. A release is matched to its hold by name rather than by time, so a wrong clock
// does no harm.
type Hold struct {
	Format int       `json:"format"`
	Backup string    `json:"backup"` // the backup's id
	Name   string    `json:"name"`   // the record's path within the backup's directory
	Time   time.Time `json:"time"`
	Reason string    `json:"reason"`
	Etcdha string    `json:"etcdha"`
}

// Name suffixes of hold and release records.
const (
	holdSuffix    = "-hold.json"
	releaseSuffix = "-release.json"
)

// Held reports whether a hold protects the backup from pruning.
func (b *Backup) Held() bool { return len(b.activeHolds()) > 0 }

// activeHolds returns the object keys of the unreleased holds, with holdSuffix removed.
func (b *Backup) activeHolds() []string {
	var active []string
	for _, key := range b.holds {
		if stem, ok := strings.CutSuffix(key, holdSuffix); ok && !slices.Contains(b.holds, stem+releaseSuffix) {
			active = append(active, stem)
		}
	}
	return active
}

// isHeld reports whether a prune must treat a backup as held. An unreadable release record does not end a hold.
func (c *Catalog) isHeld(ctx context.Context, b *Backup) (bool, error) {
	if b.Held() {
		return true, nil
	}

	for _, key := range b.holds {
		if !strings.HasSuffix(key, releaseSuffix) {
			continue
		}

		_, err := c.readRecord(ctx, b, key)
		if errors.Is(err, fail.ErrVerification) || errors.Is(err, ErrNewerFormat) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}

	return false, nil
}

// Hold protects a backup from being pruned until it is released.
func (c *Catalog) Hold(ctx context.Context, b *Backup, h Hold, random io.Reader) error {
	suffix, err := randomHex(random, 2)
	if err != nil {
		return err
	}
	h.Name = path.Join(holdsDir, h.Time.UTC().Format(timeFormat)+"-"+suffix+holdSuffix)
	if err := c.putHold(ctx, b, h); err != nil {
		return err
	}

	if _, _, err := c.readManifest(ctx, b.prefix); err != nil {
		return fmt.Errorf("cannot put a hold on backup %s: a prune may have just removed the backup: %w", b.ID, err)
	}
	return nil
}

// Release ends every hold of a backup.
func (c *Catalog) Release(ctx context.Context, b *Backup, h Hold) error {
	for _, stem := range b.activeHolds() {
		h.Name = path.Join(holdsDir, path.Base(stem)+releaseSuffix)
		err := c.putHold(ctx, b, h)
		switch {
		case errors.Is(err, storage.ErrExist): // another process has just released the hold
			b.holds = append(b.holds, stem+releaseSuffix)
		case err != nil:
			return err
		}
	}
	return nil
}

func (c *Catalog) putHold(ctx context.Context, b *Backup, h Hold) error {
	h.Format = Format
	h.Backup = b.ID
	h.Time = h.Time.UTC()

	key := path.Join(b.prefix, h.Name)
	if err := c.putRecord(ctx, key, h); err != nil {
		return fmt.Errorf("cannot save a marker (such as a hold) for backup %s: %w", b.ID, err)
	}

	b.holds = append(b.holds, key)
	return nil
}

func checkHold(b *Backup, key string, data []byte) error {
	h := new(Hold)
	if err := decodeRecord(data, h); err != nil {
		return fmt.Errorf("hold %s: %w", key, err)
	}
	return b.checkRecordKey(key, h.Backup, h.Name)
}
