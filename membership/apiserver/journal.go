package apiserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
)

// record is the content of the journal file. It describes an unfinished change, so that a later process can resume the
// change. The journal is written to the copies directory before the edit, and deleted once the apiserver is ready.
type record struct {
	File      string     `json:"file"`
	Copy      string     `json:"copy"`  // name of the saved copy of the old file
	Spare     string     `json:"spare"` // path of a hard link to the old file, where hard links are supported
	Stage     stage      `json:"stage"`
	Since     time.Time  `json:"since"`
	From      []string   `json:"from"` // the old server list
	To        []string   `json:"to"`
	Old       string     `json:"old"` // SHA-256 of the old content
	New       string     `json:"new"`
	Processes []identity `json:"processes"` // the apiserver's processes before the change
}

type stage string

const (
	// stagePrepared means that the new file was written or is about to be.
	stagePrepared stage = "prepared"

	// stageRestoring means that the old file was restored or is about to be.
	stageRestoring stage = "restoring"
)

// journalPath returns the path of the journal file.
func (c copies) journalPath() string { return filepath.Join(c.dir, c.prefix()+"change.json") }

// finishedPath returns the path of the marker file that declares a journal obsolete. The marker is written if a change has
// finished but its journal file cannot be deleted. It contains the SHA-256 of that journal.
func (c copies) finishedPath() string { return filepath.Join(c.dir, c.prefix()+"finished") }

// lockPath returns the path of the local lock file. The file contains the owner name under which this host takes the lock
// in etcd. If an earlier release has left a lock file, lockPath prefers that file. A killed process of that release may
// still hold the lock in etcd, and only a process with the same owner name can take the lock over.
func (c copies) lockPath() string {
	name := c.prefix() + "owner"
	isLegacy := false
	// Ignore the error, because the directory that earlier releases used does not exist on most hosts.
	_ = c.withLegacyDir(func(dir *os.Root) error {
		isLegacy = isTrustedFile(dir, name) && unix.Access(filepath.Join(legacyCopies, name), unix.W_OK) == nil
		return nil
	})

	if isLegacy {
		return filepath.Join(legacyCopies, name)
	}
	return filepath.Join(c.dir, name)
}

// writeRecord durably replaces the journal file with r.
func (c copies) writeRecord(r record) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = writeDurably(c.journalPath(), data, (*atomicfile.File).Commit)
	}
	if err != nil {
		return fmt.Errorf("record the change: %w", err)
	}
	return nil
}

// readJournal returns the content of the journal file. It returns [fs.ErrNotExist] if the journal is missing or marked
// as finished.
func (c copies) readJournal() ([]byte, error) {
	data, err := c.readFile(filepath.Base(c.journalPath()))
	if err != nil {
		return nil, err
	}

	finished, _ := c.readFile(filepath.Base(c.finishedPath())) // ignore the error: this file rarely exists
	if string(finished) == sum(data) {
		return nil, fs.ErrNotExist
	}
	return data, nil
}

// readRecord reads and decodes the journal file. ok is false if there is no unfinished change.
func (c copies) readRecord() (r record, ok bool, err error) {
	data, err := c.readJournal()
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, false, nil
	}
	if errors.Is(err, fs.ErrPermission) {
		return record{}, false, c.accessError(err)
	}

	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err == nil && r.File != c.file {
		err = fmt.Errorf("it belongs to %q", r.File)
	}
	if err != nil {
		return record{}, false, fail.WithHint(fmt.Errorf("cannot read journal file %s, left by an interrupted change: %w",
			c.pathOf(filepath.Base(c.journalPath())), err),
			"check that kube-apiserver is ready and has the right server list, then delete the journal file")
	}

	return r, true, nil
}

// removeRecord deletes the journal file. The deletion is durable, because a journal that reappeared after a crash could
// be confused with a later change. If an earlier release's journal cannot be deleted, removeRecord marks it as
// finished.
func (c copies) removeRecord() error {
	if err := c.remove(filepath.Base(c.journalPath())); err != nil {
		return fmt.Errorf("cannot delete the journal file for this change: %w", err)
	}

	left, err := c.readJournal()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = writeDurably(c.finishedPath(), []byte(sum(left)), (*atomicfile.File).Commit)
	}
	if err != nil {
		return fmt.Errorf("cannot mark the journal file in %s as finished: %w", legacyCopies, err)
	}
	return nil
}
