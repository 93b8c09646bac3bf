package apiserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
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
func (c copies) journalPath() string { return c.pathOf(c.prefix() + "change.json") }

// lockPath returns the path of the local lock file. The file contains the owner name under which this host takes the lock
// in etcd.
func (c copies) lockPath() string { return c.pathOf(c.prefix() + "owner") }

// writeRecord durably replaces the journal file with r.
func (c copies) writeRecord(r record) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = atomicfile.WriteFile(c.journalPath(), data, atomicfile.Options{})
	}
	if err != nil {
		return fmt.Errorf("record the change: %w", err)
	}
	return nil
}

// readRecord reads and decodes the journal file. ok is false if there is no unfinished change.
func (c copies) readRecord() (r record, ok bool, err error) {
	data, err := textfile.Read(c.journalPath())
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
		err = fmt.Errorf("cannot read journal file %s, left by an interrupted change: %w", c.journalPath(), err)
		return record{}, false, fail.WithHint(err,
			"check that kube-apiserver is ready and has the right server list, then delete the journal file")
	}

	return r, true, nil
}

// removeRecord deletes the journal file. The deletion is durable, because a journal that reappeared after a crash could
// be confused with a later change.
func (c copies) removeRecord() error {
	if err := c.remove(c.journalPath()); err != nil {
		return fmt.Errorf("cannot delete the journal file for this change: %w", err)
	}
	return nil
}
