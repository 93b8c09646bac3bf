package restorecmd

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/text"
)

// checkSetAside refuses a --set-aside that would leave other data of etcd inside the data directory. etcd may be set up to use
// that data. It would then serve the old data, or crash on a WAL that does not fit the restored db.
func (o *restoreOptions) checkSetAside(c *cmdline.Call) error {
	// The settings of this host's etcd tell which of the directories it uses.
	dir := dataDirOf(o.member)
	isOwn := isSameDir(dir, o.own.DataDir())
	ownWAL, _ := o.own.WALDir()

	for _, inner := range dirsWith(dir, "*/member/snap", "*/*/member/snap") {
		inner = filepath.Dir(inner)
		isSource := slices.ContainsFunc(c.Args, func(arg string) bool { return option.SameFile(arg, inner) })
		if !isOwn && !isSource {
			return leftBehindError(c, dir, inner, "another data directory", "data-dir")
		}
	}

	for _, wal := range dirsWith(dir, "*/*.wal", "*/*/*.wal") {
		isOfRenamedMember := option.IsDir(filepath.Join(wal, "..", "snap"))
		isUnused := isOfRenamedMember || isOwn && !option.SameFile(wal, ownWAL)
		isAside := o.member.WALDir != "" && strings.HasPrefix(wal, filepath.Clean(o.member.WALDir)+".")
		if !isUnused && !isAside && !option.SameFile(wal, o.member.WALDir) {
			return leftBehindError(c, dir, wal, "a WAL", "wal-dir")
		}
	}
	return nil
}

// dirsWith returns the directories of the files below dir that match a pattern. It skips the member's directory, and all that
// a restore has set aside or is building.
func dirsWith(dir string, patterns ...string) (parents []string) {
	isSkipped := func(name string) bool { return option.IsAside(name) || strings.HasPrefix(name, ".") }

	for _, pattern := range patterns {
		matches, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, match := range matches {
			names := strings.Split(path.Dir(match), "/")
			if !datadir.IsMemberName(names[0]) && !slices.ContainsFunc(names, isSkipped) {
				parents = append(parents, filepath.Join(dir, path.Dir(match)))
			}
		}
	}
	return slices.Compact(parents)
}

// leftBehindError says that the data directory dir contains inner. flag is the flag with which etcd would use inner.
func leftBehindError(c *cmdline.Call, dir, inner, what, flag string) error {
	aside := filepath.Join(dir, "member."+filepath.Base(inner))
	withFlag := advice.Commandf("%s --%s %s", option.RetypeWithout(c, flag), flag, text.Quote(inner))
	afterMove := advice.Commandf("mv %s %s && %s", text.Quote(inner), text.Quote(aside), option.RetypeWithout(c))

	return fail.WithHint(fail.Unsafef("--set-aside would leave %s in place: %s", what, inner),
		"if that is the --%s of etcd:\n  %s\nif it is only an old copy:\n  %s", flag, withFlag, afterMove)
}
