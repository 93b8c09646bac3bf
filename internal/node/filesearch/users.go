package filesearch

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

const (
	// maxOfUsers limits the files that users can write. They count apart, so that they cannot displace those of root.
	maxOfUsers = maxFound / 2
	// headerSize is about what an archive needs for an empty file.
	headerSize = 4 << 10
	// maxLinks is the limit of Linux for the links in a path.
	maxLinks = 40
)

// users keeps the users of a host from choosing what root reads: their files and links lead only to their own files.
type users struct {
	ownerOf func(fs.FileInfo) int // 0 for root
	size    int64                 // of the found files that they can write, in bytes
	reading fs.FileInfo           // such a file, while the search follows the names in it
}

// ownerOf counts the user of this process as root.
func ownerOf(info fs.FileInfo) int {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && int(stat.Uid) != os.Geteuid() {
		return int(stat.Uid)
	}
	return 0
}

func (u *users) canWrite(info fs.FileInfo) bool {
	return u != nil && (u.ownerOf(info) != 0 || isShared(info))
}

// isShared reports whether the mode lets other users write a file.
func isShared(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	isOwnGroup := ok && (stat.Gid == 0 || stat.Gid == stat.Uid)
	return info.Mode()&0o002 != 0 || info.Mode()&0o020 != 0 && !isOwnGroup
}

// refusal returns why a file must not be kept, or "".
func (u *users) refusal(file string, info fs.FileInfo) string {
	switch {
	case u == nil:
	case u.reading != nil && (isShared(u.reading) || u.ownerOf(u.reading) != u.ownerOf(info)):
		return "referenced by " + u.reading.Name() + ", which another user can write"
	case !u.hasOnlyLinksOf(u.ownerOf(info), file):
		return "behind a symlink that another user owns"
	}
	return ""
}

// hasOnlyLinksOf reports whether each link on the way to a file belongs to root or to a user.
func (u *users) hasOnlyLinksOf(user int, file string) bool {
	dir, rest := "/", file
	for links := 0; rest != "" && links <= maxLinks; {
		var element string
		element, rest, _ = strings.Cut(rest, "/")
		name := filepath.Join(dir, element)
		target, err := os.Readlink(name)
		if err != nil { // not a link
			dir = name
			continue
		}
		if info, err := os.Lstat(name); err != nil || u.ownerOf(info) != 0 && u.ownerOf(info) != user {
			return false
		}
		if filepath.IsAbs(target) {
			dir = "/"
		}
		rest, links = target+"/"+rest, links+1
	}
	return rest == ""
}
