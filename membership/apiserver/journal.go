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

// record describes an unfinished change, so that a later process can continue it. It is
// kept beside the copies from before the file is written until the apiserver is ready.
type record struct {
	File      string     `json:"file"`
	Copy      string     `json:"copy"`  // name of the copy of the old content
	Spare     string     `json:"spare"` // path of the old file, if there were hard links
	Stage     stage      `json:"stage"`
	Since     time.Time  `json:"since"`
	From      []string   `json:"from"` // the old list
	To        []string   `json:"to"`
	Old       string     `json:"old"` // SHA-256 of the content
	New       string     `json:"new"`
	Processes []identity `json:"processes"` // from before the change
}

type stage string

const (
	// stagePrepared means that the new file was written or is about to be.
	stagePrepared stage = "prepared"
	// stageRestoring means that the old file was restored or is about to be.
	stageRestoring stage = "restoring"
)

// journal returns the path of the record.
func (c copies) journal() string { return filepath.Join(c.dir, c.prefix()+"change.json") }

// finished returns the path of a file with the SHA-256 of a record that is finished, but could not be deleted.
func (c copies) finished() string { return filepath.Join(c.dir, c.prefix()+"finished") }

// owner returns the path of the local lock of the file. That of an earlier release stays in use, so that the lock in etcd of a killed
// process can be taken over.
func (c copies) owner() string {
	name := c.prefix() + "owner"
	isEarlier := false
	_ = c.inEarlier(func(dir *os.Root) error { // most hosts lack it
		isEarlier = isFileOfRoot(dir, name) && unix.Access(filepath.Join(earlierCopies, name), unix.W_OK) == nil
		return nil
	})
	if isEarlier {
		return filepath.Join(earlierCopies, name)
	}
	return filepath.Join(c.dir, name)
}

// write durably replaces the record.
func (c copies) write(r record) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = write(c.journal(), data, (*atomicfile.File).Commit)
	}
	if err != nil {
		return fmt.Errorf("record the change: %w", err)
	}
	return nil
}

// readJournal returns the content of the record. It returns [fs.ErrNotExist] for a finished record too.
func (c copies) readJournal() ([]byte, error) {
	data, err := c.readFile(filepath.Base(c.journal()))
	if err != nil {
		return nil, err
	}

	finished, _ := c.readFile(filepath.Base(c.finished())) // most hosts have none
	if string(finished) == sum(data) {
		return nil, fs.ErrNotExist
	}
	return data, nil
}

// record reads the record; ok is false if there is none.
func (c copies) record() (r record, ok bool, err error) {
	data, err := c.readJournal()
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, false, nil
	}
	if errors.Is(err, fs.ErrPermission) {
		return record{}, false, c.denied(err)
	}
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err == nil && r.File != c.file {
		err = fmt.Errorf("it belongs to %q", r.File)
	}
	if err != nil {
		return record{}, false, fail.WithHint(fmt.Errorf("cannot read journal file %s, left by an interrupted change: %w",
			c.pathOf(filepath.Base(c.journal())), err),
			"check that kube-apiserver is ready and has the right server list, then delete the journal file")
	}
	return r, true, nil
}

// forget durably removes the record. If it came back, a later change could be mistaken
// for this one. If the record of an earlier release stays, forget marks it as finished.
func (c copies) forget() error {
	if err := c.remove(filepath.Base(c.journal())); err != nil {
		return fmt.Errorf("cannot delete the journal file for this change: %w", err)
	}

	left, err := c.readJournal()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = write(c.finished(), []byte(sum(left)), (*atomicfile.File).Commit)
	}
	if err != nil {
		return fmt.Errorf("cannot mark the journal file in %s as finished: %w", earlierCopies, err)
	}
	return nil
}
