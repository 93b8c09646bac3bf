package snapshot

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// directoriesRecord is the keyword of the tar (PAX) header record that describes a file's parent directories. The directories
// get no tar entries of their own, because earlier etcdha versions would reject such entries. The keyword is a standard one,
// because tar prints a warning for an unknown keyword.
const directoriesRecord = "comment"

// HostDirectory describes a parent directory of a [HostFile].
type HostDirectory struct {
	Mode  uint32 `json:"mode"` // as for chmod(2)
	UID   int    `json:"uid"`
	GID   int    `json:"gid"`
	User  string `json:"user,omitempty"`
	Group string `json:"group,omitempty"`

	// Link is the name of the target if this directory is a symbolic link to a sibling directory. In that case, the
	// other fields describe the target.
	Link string `json:"link,omitempty"`
}

// headerOf returns the tar header for a file. name must be an absolute path.
func headerOf(name string, info fs.FileInfo) (*tar.Header, error) {
	dirs := make(map[string]HostDirectory)
	for dir := filepath.Dir(name); dir != "/"; dir = filepath.Dir(dir) {
		d, err := readDirectory(dir)
		if err != nil {
			return nil, err
		}
		dirs[dir] = d
	}

	record, err := json.Marshal(dirs)
	if err != nil {
		return nil, err
	}

	owner, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return nil, err
	}
	return &tar.Header{
		Typeflag: tar.TypeReg, Name: strings.TrimPrefix(name, "/"), Mode: int64(info.Mode().Perm()), Size: info.Size(), ModTime: info.ModTime(),
		Uid: owner.Uid, Gid: owner.Gid, Uname: owner.Uname, Gname: owner.Gname,
		Format: tar.FormatPAX, PAXRecords: map[string]string{directoriesRecord: string(record)},
	}, nil
}

func readDirectory(dir string) (HostDirectory, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return HostDirectory{}, err
	}
	h, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return HostDirectory{}, err
	}

	return HostDirectory{
		Mode: uint32(h.Mode & 0o7777), UID: h.Uid, GID: h.Gid, User: h.Uname, Group: h.Gname, Link: siblingLink(dir, info),
	}, nil
}

// siblingLink returns the target's name if dir is a symbolic link to a sibling directory, and "" otherwise. A link to any other
// place is archived as an ordinary directory, because its target may be on a disk that a new host lacks.
func siblingLink(dir string, target fs.FileInfo) string {
	link, err := os.Readlink(dir)
	if err != nil {
		return ""
	}

	name := filepath.Base(link)
	if sibling, err := os.Lstat(filepath.Join(filepath.Dir(dir), name)); err != nil || !os.SameFile(sibling, target) || !isBaseName(name) {
		return ""
	}
	return name
}

func isBaseName(name string) bool { return name != "." && name != ".." && !strings.Contains(name, "/") }

// directoriesIn decodes [HostFile.Directories] from a tar header.
func directoriesIn(h *tar.Header) (dirs map[string]HostDirectory, _ error) {
	if record, ok := h.PAXRecords[directoriesRecord]; ok {
		if err := json.Unmarshal([]byte(record), &dirs); err != nil {
			return nil, fmt.Errorf("directories of %q: %w", h.Name, err)
		}
	}

	for name, d := range dirs {
		if !isBaseName(d.Link) {
			return nil, fmt.Errorf("directory %q has an invalid link target %q", name, d.Link)
		}
	}
	return dirs, nil
}
