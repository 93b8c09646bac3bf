package option

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// snapshotName matches the name of a snapshot, which may be packed or encrypted.
var snapshotName = regexp.MustCompile(`\.db(\.(gz|zst|xz|bz2|zip|age|gpg))*$`)

// maxNamed is the maximum number of snapshots that a hint lists.
const maxNamed = 3

// NameSnapshots returns a usage error that lists the snapshot files in a directory, or nil if there are none. Kubespray
// and OpenShift create such directories.
func NameSnapshots(c *cmdline.Call, dir string) error {
	found := snapshotsIn(dir)
	if len(found) == 0 {
		return nil
	}

	var lines []advice.Hint
	for _, name := range found[:min(len(found), maxNamed)] {
		if len(c.Args) > 0 && c.Args[0] == dir {
			lines = append(lines, advice.Hintf("  %s", Retype(c, name)))
		} else {
			lines = append(lines, advice.Hintf("  %s", text.Line(name)))
		}
	}
	if isDataDir(dir) {
		lines = append(lines, advice.Hintf("it also has the files of a member, which may be newer: %s", salvageToFile(dir)))
	}

	return fail.WithHint(fail.Usagef("%s is a directory with %s", dir, english.Plural(len(found), "snapshot file", "")),
		"name the file; the newest is first:\n%s", advice.Lines(lines...))
}

// isDataDir reports whether a directory looks like an etcd data directory that can be salvaged.
func isDataDir(dir string) bool {
	return slices.ContainsFunc([]string{"member", "snap", "wal"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

// snapshotsIn returns the files that are named like snapshots, in a directory or one level below it, the newest first.
func snapshotsIn(dir string) (found []string) {
	tree := os.DirFS(dir)
	changed := make(map[string]int64)
	for _, pattern := range []string{"*.db", "*.db.*", "*/*.db", "*/*.db.*"} {
		names, _ := fs.Glob(tree, pattern) // the patterns are valid
		for _, name := range names {
			info, err := fs.Stat(tree, name)
			isSnapshot := snapshotName.MatchString(name) && !strings.HasSuffix(name, ".snap.db") // *.snap.db files are Raft snapshots between peers
			if err == nil && info.Mode().IsRegular() && isSnapshot {
				name = filepath.Join(dir, name)
				found = append(found, name)
				changed[name] = info.ModTime().UnixNano()
			}
		}
	}

	slices.SortStableFunc(found, func(a, b string) int { return cmp.Compare(changed[b], changed[a]) })
	return slices.Compact(found)
}
