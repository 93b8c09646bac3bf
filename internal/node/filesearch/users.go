package filesearch

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

const (
	// userLimit limits the total size of the files that non-root users can write. The limit is separate from
	// maxFound, so that these files cannot displace root's files.
	userLimit = maxFound / 2

	// headerSize is the approximate overhead of one file in an archive, in bytes.
	headerSize = 4 << 10

	// maxLinks is the maximum number of symbolic links that Linux follows in one path.
	maxLinks = 40
)

// userPolicy prevents non-root users from making root read arbitrary files. A user's files and symlinks may refer only
// to files of the same user.
type userPolicy struct {
	// ownerOf returns the user id of a file's owner, which is 0 for root.
	ownerOf func(fs.FileInfo) int

	// size is the total size of the found files that non-root users can write, in bytes.
	size int64

	// referrer is the user-writable file whose references the search is currently following, or nil.
	referrer fs.FileInfo
}

// ownerOf returns the user id of a file's owner. The user who runs this process is treated as root, with id 0.
func ownerOf(info fs.FileInfo) int {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && int(stat.Uid) != os.Geteuid() {
		return int(stat.Uid)
	}
	return 0
}

// canWrite reports whether a non-root user can write a file. It returns false if u is nil.
func (u *userPolicy) canWrite(info fs.FileInfo) bool {
	return u != nil && (u.ownerOf(info) != 0 || isShared(info))
}

// isShared reports whether users other than the owner can write a file.
func isShared(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	isOwnGroup := ok && (stat.Gid == 0 || stat.Gid == stat.Uid)
	return info.Mode()&0o002 != 0 || info.Mode()&0o020 != 0 && !isOwnGroup
}

// refusal returns the reason why a file must not be backed up, or "" if the file is allowed.
func (u *userPolicy) refusal(file string, info fs.FileInfo) string {
	switch {
	case u == nil:
	case u.referrer != nil && (isShared(u.referrer) || u.ownerOf(u.referrer) != u.ownerOf(info)):
		return "referenced by " + u.referrer.Name() + ", which another user can write"
	case !u.hasOnlyLinksOf(u.ownerOf(info), file):
		return "behind a symlink that another user owns"
	}
	return ""
}

// hasOnlyLinksOf reports whether every symlink in the path of file belongs to root or to the given user.
func (u *userPolicy) hasOnlyLinksOf(user int, file string) bool {
	dir := "/"
	rest := file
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
		rest = target + "/" + rest
		links++
	}

	return rest == ""
}
