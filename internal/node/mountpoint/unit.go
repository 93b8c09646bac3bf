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

// vendorDirs have the units of the distribution.
var vendorDirs = []string{"/usr/lib/systemd/system", "/lib/systemd/system"}

// unitFile returns the file of the unit that should mount dir, or "". A unit of the distribution counts only if the administrator
// has enabled it: many hosts have a tmp.mount and do not use it.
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
	isFromFstab := mount.Setting("SourcePath") == fstab // such a unit stays after its line was removed
	if isUnused || isFromFstab || isOntoItself(mount.Setting("What"), dir) {
		return ""
	}
	return file
}

// isEnabled reports whether the administrator has made another unit depend on the mount or automount unit of a name.
func isEnabled(name string) bool {
	pattern := strings.ReplaceAll(name, `\`, `\\`)
	return slices.ContainsFunc([]string{".mount", ".automount"}, func(suffix string) bool {
		links, _ := filepath.Glob(filepath.Join(adminUnits, "*", pattern+suffix))
		return len(links) > 0
	})
}
