// Package clutter recognises the files and directories that file systems, file servers and desktops create automatically.
package clutter

import (
	"slices"
	"strings"
)

// patterns match the names of clutter files. They are in lower case, because many network shares ignore case. A pattern
// has at most one "*" and is matched by hand, because path.Match is too slow to run on every key of a listing.
var patterns = []string{
	// File systems
	"lost+found", "aquota.user", "aquota.group", ".nfs*", ".fuse_hidden*", ".zfs",
	// File servers
	"@eadir", "@tmp", "@sharebin", "@recycle", "#recycle", ".recycle", ".@*", "*@synoeastream", "*@synoresource",
	"#snapshot", "~snapshot", ".snapshot", ".snapshots", "@recently-snapshot",
	// Windows
	"thumbs.db", "thumbs.db:*", "ehthumbs*.db", "desktop.ini", "$recycle.bin", "system volume information", "*:zone.identifier",
	// macOS
	".ds_store", "._*", ".apple*", ".fseventsd", ".spotlight-v100", ".temporaryitems", "icon\r", "network trash folder", "temporary items",
	// Other desktops
	".directory", ".trash*",
}

// Is reports whether any element of a slash-separated path is clutter.
func Is(name string) bool {
	for element := range strings.SplitSeq(strings.ToLower(name), "/") {
		matches := func(pattern string) bool {
			before, after, hasStar := strings.Cut(pattern, "*")
			rest, begins := strings.CutPrefix(element, before)
			if !hasStar {
				return element == pattern
			}
			return begins && strings.HasSuffix(rest, after)
		}
		if slices.ContainsFunc(patterns, matches) {
			return true
		}
	}
	return false
}
