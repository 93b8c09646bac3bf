package apiserver

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// legacyCopies is the directory that earlier releases used as [DefaultCopies]. Agents installed by those releases still
// use it. The parent directory belongs to the user account of the etcdha service, which could therefore replace this
// directory. A file in the directory is therefore trusted only if root owns both the file and the directory.
var legacyCopies = "/var/lib/etcdha/apiserver"

// Tests override these variables, as well as legacyCopies.
var (
	currentCopies = DefaultCopies
	removeLegacy  = (*os.Root).Remove
	ownerOf       = func(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
)

var errUntrustedOwner = errors.New("it does not belong to root")

// hasTrustedOwner reports whether a file belongs to root or to the user who runs this process. That user is trusted
// because tampering with the file would give the user no additional rights.
func hasTrustedOwner(info fs.FileInfo) bool {
	owner := ownerOf(info)
	return owner == 0 || owner == os.Geteuid()
}

// checkLegacyOwner returns an error if the copies directory is [legacyCopies] and has an untrusted owner.
func (c copies) checkLegacyOwner() error {
	if info, err := os.Lstat(c.dir); c.dir == legacyCopies && err == nil && !hasTrustedOwner(info) {
		return c.accessError(errUntrustedOwner)
	}
	return nil
}

func (c copies) includesLegacy() bool { return c.dir == legacyCopies || c.dir == currentCopies }

// withLegacyDir opens [legacyCopies] and passes it to the callback. It returns [fs.ErrNotExist] if a custom copies directory is
// configured, or if the legacy directory has an untrusted owner. The open handle keeps referring to the checked directory, even
// if its path is replaced.
func (c copies) withLegacyDir(use func(*os.Root) error) error {
	if !c.includesLegacy() {
		return fs.ErrNotExist
	}

	dir, err := os.OpenRoot(legacyCopies)
	if err != nil && c.dir == legacyCopies {
		return err
	} else if err != nil {
		return fs.ErrNotExist
	}
	defer dir.Close()

	if info, err := dir.Stat("."); err != nil || !hasTrustedOwner(info) {
		return fs.ErrNotExist
	}
	return use(dir)
}

func isTrustedFile(dir *os.Root, name string) bool {
	info, err := dir.Lstat(name)
	return err == nil && info.Mode().IsRegular() && hasTrustedOwner(info)
}

func (c copies) listLegacy() (entries []fs.DirEntry) {
	// Ignore the error, because the directory that earlier releases used does not exist on most hosts.
	_ = c.withLegacyDir(func(dir *os.Root) (err error) {
		entries, err = fs.ReadDir(dir.FS(), ".")
		entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !isTrustedFile(dir, e.Name()) })
		return err
	})
	return entries
}

// readFile reads a copy or a journal file. It falls back to the directory that earlier releases used.
func (c copies) readFile(name string) (data []byte, err error) {
	if c.dir != legacyCopies {
		data, err = textfile.Read(filepath.Join(c.dir, name))
		if !errors.Is(err, fs.ErrNotExist) {
			return data, err
		}
	}

	err = c.withLegacyDir(func(dir *os.Root) error {
		if !isTrustedFile(dir, name) {
			return &fs.PathError{Op: "open", Path: filepath.Join(c.dir, name), Err: fs.ErrNotExist}
		}
		data, err = textfile.ReadFS(dir.FS(), name)
		return err
	})
	return data, err
}

// pathOf returns the path of the file that [copies.readFile] reads for name.
func (c copies) pathOf(name string) string {
	path := filepath.Join(c.dir, name)
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) && c.dir == currentCopies {
		return filepath.Join(legacyCopies, name)
	}
	return path
}

// remove durably deletes a saved copy or a journal file, if it exists. It also tries to delete the file from the directory
// that earlier releases used. A failure there is ignored, because an agent can write only to its configured copies
// directory.
func (c copies) remove(name string) error {
	err := os.Remove(filepath.Join(c.dir, name))
	if err == nil {
		err = atomicfile.SyncDir(c.dir)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	_ = c.withLegacyDir(func(dir *os.Root) error {
		if !isTrustedFile(dir, name) {
			return nil
		}
		return errors.Join(removeLegacy(dir, name), atomicfile.SyncDir(legacyCopies))
	})
	return nil
}

// withUntrustedHint adds a hint to an error about a missing copy, if [legacyCopies] has a copy that was ignored as untrusted.
func (c copies) withUntrustedHint(missing error) error {
	if !c.includesLegacy() {
		return missing
	}

	entries, _ := os.ReadDir(legacyCopies) // most hosts have no legacy directory
	trusted := c.namesIn(c.listLegacy())
	untrusted := slices.DeleteFunc(c.namesIn(entries), func(name string) bool { return slices.Contains(trusted, name) })
	if len(untrusted) == 0 {
		return missing
	}

	record := filepath.Base(c.journalPath())
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == record }) {
		missing = fail.WithHint(missing, "%s shows that a rewiring by an earlier release was interrupted", filepath.Join(legacyCopies, record))
	}

	return fail.WithHint(missing, "the copy of an earlier release is not used, because a user other than root could have changed it: %s\n"+
		"check the server list in that file, then run: etcdha apiserver rewire --etcd-servers LIST",
		filepath.Join(legacyCopies, untrusted[0]))
}
