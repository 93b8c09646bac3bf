package textfile

import (
	"io"
	"io/fs"
	"path"
	"strings"
)

// IsScript reports whether a program begins with "#!". The program is given as an absolute path in the host's file system.
func IsScript(host fs.FS, program string) bool {
	name := strings.TrimPrefix(path.Clean(program), "/")
	info, err := fs.Stat(host, name)
	if err != nil || !info.Mode().IsRegular() { // a pipe would block
		return false
	}

	f, err := host.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()

	start, err := io.ReadAll(io.LimitReader(f, 2))
	return err == nil && string(start) == "#!"
}
