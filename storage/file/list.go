package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/clutter"
	"github.com/etcdha/etcdha/storage"
)

// List walks the directories that match prefix. It skips names that cannot be
// part of a key: temporary files, and files of other programs.
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		err := s.walk(ctx, prefix, func(name string, fi fs.FileInfo) error {
			if storage.CheckElement(fi.Name()) == nil && !yield(storage.Object{Key: name, Size: fi.Size(), Modified: fi.ModTime()}, nil) {
				return fs.SkipAll
			}
			return nil
		})
		if err != nil {
			yield(storage.Object{}, fmt.Errorf("list %s: %w", prefix, err))
		}
	}
}

// Browse implements [storage.Browser]. It does not follow symbolic links. It skips hidden directories and system
// directories, such as lost+found and the recycle bin of a NAS.
func (s *Store) Browse(ctx context.Context) iter.Seq2[storage.File, error] {
	return func(yield func(storage.File, error) bool) {
		err := s.walkWith(&walker{ctx: ctx, anyName: true, visit: func(name string, fi fs.FileInfo) error {
			open := func(context.Context) (io.ReadCloser, error) { return s.root.Open(name) }
			if !yield(storage.File{Object: storage.Object{Key: name, Size: fi.Size(), Modified: fi.ModTime()}, Open: open}, nil) {
				return fs.SkipAll
			}
			return nil
		}})
		if err != nil {
			yield(storage.File{}, fmt.Errorf("list %s: %w", s, err))
		}
	}
}

// ListDir implements [storage.DirLister].
func (s *Store) ListDir(ctx context.Context, dir string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		err := s.walkWith(&walker{ctx: ctx, prefix: dir, shallow: true, visit: func(name string, fi fs.FileInfo) error {
			if fi.IsDir() {
				name += "/"
			}
			if storage.CheckElement(fi.Name()) == nil && !yield(name, nil) {
				return fs.SkipAll
			}
			return nil
		}})
		if err != nil {
			yield("", fmt.Errorf("list %s: %w", dir, err))
		}
	}
}

// Leftovers returns the temporary files that were last modified before the given time.
func (s *Store) Leftovers(ctx context.Context, before time.Time) ([]storage.Leftover, error) {
	var left []storage.Leftover
	err := s.walk(ctx, "", func(name string, fi fs.FileInfo) error {
		if isTemp(fi.Name()) && fi.ModTime().Before(before) {
			left = append(left, storage.Leftover{Name: name, Since: fi.ModTime(), Remove: func(ctx context.Context) error {
				return s.removeTemp(ctx, name, fi)
			}})
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list leftovers: %w", err)
	}
	return left, nil
}

// tempSuffix is the suffix of temporary files. Their names consist of a dot, the result of [rand.Text], and this suffix.
const tempSuffix = ".tmp"

// isTemp reports whether name has the exact form of Put's temporary files. A leading dot is not enough, because
// programs that copy directories also create dotfiles.
func isTemp(name string) bool {
	random, ok := strings.CutPrefix(name, ".")
	random, okEnd := strings.CutSuffix(random, tempSuffix)
	isRandom := len(random) == len("AAAAAAAAAAAAAAAAAAAAAAAAAA") && strings.Trim(random, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
	return ok && okEnd && isRandom
}

// removeTemp removes a temporary file, unless it changed since it was listed.
func (s *Store) removeTemp(ctx context.Context, name string, seen fs.FileInfo) error {
	defer s.actAsOwnerOf(name)()

	if err := ctx.Err(); err != nil {
		return err
	}

	dir, err := s.openDir(path.Dir(name))
	if err == nil {
		defer dir.Close()

		var fi fs.FileInfo
		fi, err = dir.Lstat(seen.Name())
		if ctx.Err() != nil { // Lstat may have blocked for hours on an unresponsive mount
			return ctx.Err()
		}

		if err == nil && os.SameFile(fi, seen) && fi.ModTime().Equal(seen.ModTime()) {
			err = dir.Remove(seen.Name())
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove leftover %s: %w", name, explainDenied(s.root.Name(), path.Dir(name), unavailable(err)))
	}

	s.removeEmpty(path.Dir(name))
	return nil
}

// walk calls visit for each regular file whose path begins with prefix, in the
// order of their names. It starts in the directory that prefix names, and skips
// directories that cannot be part of a key. visit returns [fs.SkipAll] to stop.
func (s *Store) walk(ctx context.Context, prefix string, visit func(name string, fi fs.FileInfo) error) error {
	return s.walkWith(&walker{ctx: ctx, prefix: prefix, visit: visit})
}

func (s *Store) walkWith(w *walker) error {
	w.store = s
	start := path.Dir(w.prefix)
	if storage.CheckKey(start) != nil {
		start = "."
	}

	dir, err := s.openDir(start)
	if err == nil {
		defer dir.Close()
		err = w.walk(dir, start)
	}

	cannotOpenSubdir := start != "." && dir == nil
	switch {
	case err == nil, errors.Is(err, fs.SkipAll):
		return nil
	case w.ctx.Err() != nil:
		return w.ctx.Err()
	case cannotOpenSubdir && (errors.Is(err, errLink) || s.isNotExist(err)):
		return nil
	default:
		return explainDenied(s.root.Name(), start, unavailable(err))
	}
}

// walker holds the options of one directory traversal.
type walker struct {
	store   *Store
	ctx     context.Context
	prefix  string
	anyName bool // also enter directories whose names are invalid in a key
	shallow bool // pass directories to visit instead of entering them
	visit   func(name string, fi fs.FileInfo) error
}

// walk visits the files in and below dir, whose path is name.
func (w *walker) walk(dir *os.Root, name string) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}

	done := w.store.actAsOwnerOf(name)
	entries, err := fs.ReadDir(dir.FS(), ".") // on an os.Root, ReadDir also stats each entry
	done()
	if errors.Is(err, fs.ErrNotExist) && name != "." { // the directory was removed during the walk
		return nil
	}
	if err != nil {
		return err
	}

	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(sortKey(a), sortKey(b)) })
	for _, e := range entries {
		entry := path.Join(name, e.Name())
		if err := w.visitEntry(dir, entry, e); err != nil {
			return explainDenied(w.store.root.Name(), entry, err)
		}
	}
	return nil
}

// sortKey returns the string by which a directory entry is sorted. Directories get a trailing slash, because the key
// a-b must sort before the key a/b.
func sortKey(e fs.DirEntry) string {
	if e.IsDir() {
		return e.Name() + "/"
	}
	return e.Name()
}

func (w *walker) visitEntry(dir *os.Root, name string, e fs.DirEntry) error {
	if e.IsDir() && !w.shallow {
		return w.enter(dir, name, e.Name())
	}

	isSpecial := !e.Type().IsRegular() && !e.IsDir()
	if isSpecial || !strings.HasPrefix(name, w.prefix) {
		return nil
	}

	fi, err := e.Info()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return w.visit(name, fi)
}

func (w *walker) enter(dir *os.Root, name, element string) error {
	below := name + "/"
	isBrowsed := w.anyName && element[0] != '.' && !clutter.Is(element)
	isWanted := isBrowsed || storage.CheckElement(element) == nil
	if !isWanted || !strings.HasPrefix(below, w.prefix) && !strings.HasPrefix(w.prefix, below) {
		return nil
	}

	done := w.store.actAsOwnerOf(name)
	opened, err := openSubdir(dir, element)
	done()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errLink) || errors.Is(err, syscall.ENOTDIR) {
		return nil // the directory was removed or replaced during the walk
	}
	if err != nil {
		return err
	}
	defer opened.Close()

	return w.walk(opened, name)
}
