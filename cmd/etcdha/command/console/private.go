package console

import (
	"io"
	"io/fs"
	"os"
	"sync"
)

// othersAccess has the permission bits of the group and of all other users.
const othersAccess fs.FileMode = 0o077

// Private returns a writer for a db, whole objects or keys. w is stdout, or a screen that writes to it.
//
// If stdout is a regular file, the first write closes that file to other users. The shell has created it with the user's
// umask, which usually lets everybody read it.
func (c *Console) Private(w io.Writer) io.Writer {
	f, ok := Unwrapped(w).(*os.File)
	if !ok {
		return w
	}

	return &privateWriter{w, sync.OnceFunc(func() {
		// Only the owner can change the mode, and not on every file system. A refusal would cost the backup of a script
		// that uses sudo -u, or that writes to a Windows share.
		if !closeToOthers(f) {
			c.Log.Warn("cannot change the mode of the output file, so other users may be able to read the secrets in it",
				"hint", "restrict the file or its directory, or run umask 077 before the redirection")
		}
	})}
}

type privateWriter struct {
	to      io.Writer
	prepare func()
}

func (w *privateWriter) Write(p []byte) (int, error) {
	w.prepare()
	return w.to.Write(p)
}

// closeToOthers removes the permissions of other users from a regular file. It returns false if they remain.
func closeToOthers(f *os.File) bool {
	info, err := f.Stat()
	if err != nil {
		return false
	}
	if !info.Mode().IsRegular() || info.Mode()&othersAccess == 0 {
		return true
	}

	if f.Chmod(info.Mode()&^othersAccess) != nil {
		return false
	}

	info, err = f.Stat() // some file systems accept the change and ignore it
	return err == nil && info.Mode()&othersAccess == 0
}
