package file

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/storage"
)

// Put writes the object to a temporary file, syncs the file, and links it to its final name. If the disk also holds
// etcd's data, Put fails rather than use up the space that etcd needs.
func (s *Store) Put(ctx context.Context, key string, r io.Reader) error {
	if err := storage.CheckKey(key); err != nil {
		return err
	}
	if err := s.put(ctx, key, r); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	return nil
}

func (s *Store) put(ctx context.Context, key string, r io.Reader) error {
	if err := ctx.Err(); err != nil {
		return err
	}

	w, err := s.begin(key)
	if err != nil {
		return err
	}
	defer s.end(w)

	w.meter = diskspace.NewMeter(ctx, s.root.Name(), fullHint)
	_, w.isRecord = r.(storage.Lasting)
	if _, err := io.Copy(w, progress.Reader(ctx, r, 0, nil)); err != nil {
		return err
	}

	if err := s.sync(w.file); err != nil {
		return writeError(err)
	}
	if err := ctx.Err(); err != nil { // check again, because the sync can be slow
		return err
	}

	defer s.actAsOwnerOf(key)()
	if err := s.commit(w); err != nil {
		return explainDenied(s.root.Name(), path.Dir(key), err)
	}

	if err := s.syncDir(w.dir); err != nil {
		_, lasting := r.(storage.Lasting)
		_, appended := r.(storage.Appended)
		if stays := appended || lasting && ctx.Err() != nil; !stays {
			// The object might not survive a crash, so it must not stay visible.
			_ = w.dir.Remove(w.name)
		}
		return writeError(err)
	}
	return nil
}

// pendingObject is an object that is being written under a temporary name.
type pendingObject struct {
	key  string
	dir  *os.Root // directory that contains the object
	name string   // final file name in dir
	temp string   // temporary file name in dir
	file *os.File

	size, flushed int64

	meter    *diskspace.Meter
	isRecord bool
}

// smallRecord is a size limit in bytes. A [storage.Lasting] object up to this size may use the disk space that is otherwise
// reserved for etcd. Such objects must be written even on a nearly full disk: they include the record of a failed job, and
// the manifest of a backup whose data is already stored.
const smallRecord = 64 << 10

const fullHint = "the store is full: prune old backups, or add disk space"

// Write appends p to the temporary file. It flushes a large file to disk in steps, because one big sync could stall an
// etcd member on the same disk.
func (w *pendingObject) Write(p []byte) (int, error) {
	if !w.isRecord || w.size+int64(len(p)) > smallRecord {
		if err := w.meter.Allow(int64(len(p))); err != nil {
			return 0, unavailable(err)
		}
	}

	n, err := w.file.Write(p)
	w.size += int64(n)

	for err == nil && w.size-w.flushed >= atomicfile.PacedSize {
		err = atomicfile.FlushPaced(w.file, w.flushed, atomicfile.PacedSize)
		w.flushed += atomicfile.PacedSize
	}

	if err != nil {
		err = writeError(err)
	}
	return n, err
}

// writeError wraps a disk error, so that callers can distinguish it from an error of the reader passed to Put.
func writeError(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fail.WithHint(unavailable(err), fullHint)
	}
	return unavailable(err)
}

// begin creates the temporary file for an object, and syncs the path to its directory. It retries, because a concurrent
// Delete may remove the directory while it is empty.
func (s *Store) begin(key string) (*pendingObject, error) {
	defer s.actAsOwnerOf(key)()

	for try := 1; ; try++ {
		w, err := s.tryBegin(key)
		if err == nil {
			if err = s.syncParents(path.Dir(key)); err != nil {
				s.end(w)
				return nil, writeError(err)
			}
			return w, nil
		}

		if !errors.Is(err, fs.ErrNotExist) || try == maxTries || s.checkRoot() != nil {
			return nil, explainDenied(s.root.Name(), path.Dir(key), err)
		}
	}
}

func (s *Store) tryBegin(key string) (*pendingObject, error) {
	dir, err := s.makeDir(path.Dir(key))
	if err != nil {
		return nil, writeError(err)
	}

	// The temporary file's name does not include the object's name, because the combined name could be too long for the
	// file system.
	w := &pendingObject{key: key, dir: dir, name: path.Base(key), temp: "." + rand.Text() + tempSuffix}
	_, err = dir.Lstat(w.name)
	if err == nil {
		err = w.nameTakenError()
	} else {
		w.file, err = dir.OpenFile(w.temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
		if err != nil {
			err = writeError(err)
		}
	}
	if err != nil {
		_ = dir.Close()
		return nil, err
	}

	if fi, err := dir.Stat("."); err == nil {
		copyOwner(fi, w.file.Chown)
	}
	return w, nil
}

// end closes the file, and removes its temporary name and any empty parent directories.
func (s *Store) end(w *pendingObject) {
	defer s.actAsOwnerOf(w.key)()

	// Close the file first, because NFS keeps a directory entry for an open file. An error does not matter: a committed
	// object has already been synced.
	_ = w.file.Close()
	_ = w.dir.Remove(w.temp)
	_ = w.dir.Close()
	s.removeEmpty(path.Dir(w.key))
}

// commit gives the temporary file its final name. It fails if the name is taken.
func (s *Store) commit(w *pendingObject) error {
	err := s.link(w.dir, w.temp, w.name)
	if isUnsupported(err) {
		if renameErr := renameNew(w.dir, w.temp, w.name); renameErr == nil || !isUnsupported(renameErr) {
			err = renameErr
		}
	}

	if err == nil || w.isCommitted() {
		return nil
	}
	if errors.Is(err, fs.ErrExist) {
		return w.nameTakenError()
	}
	return commitError(err)
}

func commitError(err error) error {
	if isUnsupported(err) {
		return fail.WithHint(unavailable(err),
			"this file system supports neither hard links nor renaming without overwriting: use another file system")
	}
	return unavailable(err)
}

// isUnsupported reports whether err means that the file system does not support a system call. FAT and many network
// shares lack hard links. Other file systems lack RENAME_NOREPLACE or fsync.
func isUnsupported(err error) bool {
	return errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}

// isCommitted reports whether the final name refers to our file. This can be true even after the link call has failed:
// a network file system repeats a call whose response was lost, and the repeated call finds the name taken.
func (w *pendingObject) isCommitted() bool {
	actual, err := w.dir.Lstat(w.name)
	if err != nil {
		return false
	}

	ours, err := w.file.Stat()
	return err == nil && os.SameFile(actual, ours)
}

// nameTakenError returns the error for a Put whose name is taken.
func (w *pendingObject) nameTakenError() error {
	fi, err := w.dir.Lstat(w.name)
	switch {
	case err != nil:
		return unavailable(err)
	case fi.Mode().IsRegular():
		return storage.ErrExist
	default:
		return unavailable(notObjectError(w.key, fi))
	}
}
