package mountpoint

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

const (
	adminUnits   = "/etc/systemd/system"
	runtimeUnits = "/run/systemd/system" // This directory exists only if systemd has booted the host.
)

// vendorDirs are the directories of the units that the distribution ships.
var vendorDirs = []string{"/usr/lib/systemd/system", "/lib/systemd/system"}

// unitFile returns the path of the unit that should mount dir, or "". A unit from the distribution is ignored unless
// the administrator has enabled it, because many hosts have an unused tmp.mount.
func unitFile(dir string) string {
	if _, err := os.Stat(runtimeUnits); err != nil {
		return ""
	}

	name := unit.UnitNamePathEscape(dir)
	mount := systemdunit.Host{FS: os.DirFS("/")}.Lookup(name + ".mount")
	if mount == nil {
		return ""
	}

	file := mount.Files[0].Path
	isUnused := slices.Contains(vendorDirs, filepath.Dir(file)) && !isEnabled(name)
	// Ignore a unit that systemd generated from fstab. Such a unit can remain after its fstab entry is removed.
	isFromFstab := mount.Setting("SourcePath") == fstab
	if isUnused || isFromFstab || isOntoItself(mount.Setting("What"), dir) {
		return ""
	}
	return file
}

// isEnabled reports whether the administrator has made another unit depend on NAME.mount or NAME.automount.
func isEnabled(name string) bool {
	pattern := strings.ReplaceAll(name, `\`, `\\`)
	return slices.ContainsFunc([]string{".mount", ".automount"}, func(suffix string) bool {
		links, _ := filepath.Glob(filepath.Join(adminUnits, "*", pattern+suffix))
		return len(links) > 0
	})
}
