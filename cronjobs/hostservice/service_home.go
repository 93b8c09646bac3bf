package hostservice

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// showHomes is appended to the service's systemd drop-in when the service needs a file in a home directory. It makes all home
// directories readable. A bind mount of the single file is not enough: after the file is replaced, as when a key is renewed,
// the mount would still show the old file.
const showHomes = "\n[Service]\n# The service needs a file from a home directory.\nProtectHome=read-only\n"

// showHomeFiles lets the service read the home directories if it needs a file there.
func (s *Installer) showHomeFiles(f *config.File) (changed bool, err error) {
	reason := whyHomesAreNeeded(f)
	if reason == "" {
		return false, nil
	}

	content, err := textfile.Read(dropInFile)
	if err != nil || strings.Contains(string(content), "\nProtectHome=") {
		return false, err
	}
	if err := host.WriteFile(dropInFile, string(content)+showHomes); err != nil {
		return false, err
	}
	s.ok("service", "%s now lets the service read /root and /home, because %s", dropInFile, reason)
	return true, nil
}

// whyHomesAreNeeded returns a message that explains why the service needs a file in a home directory, or "" if it needs
// no such file. It checks the host files that backups include, and the TLS files for etcd.
func whyHomesAreNeeded(f *config.File) string {
	for _, c := range f.Clusters {
		kept, _, _ := host.KeptFiles(c.WithFiles) // the test backup reports any error later
		if at := slices.IndexFunc(kept, isInHome); at >= 0 {
			return "backups include " + kept[at]
		}

		tls := []string{c.CACert, c.Cert, c.Key}
		if at := slices.IndexFunc(tls, isInHome); at >= 0 {
			return "it connects to etcd with " + tls[at]
		}
	}
	return ""
}

// isInHome reports whether a file or its symlink target is in a home directory, which ProtectHome= hides.
func isInHome(name string) bool {
	target, _ := filepath.EvalSymlinks(name) // the test backup reports a missing file later
	return slices.ContainsFunc([]string{"/root/", "/home/"}, func(dir string) bool {
		return strings.HasPrefix(name, dir) || strings.HasPrefix(target, dir)
	})
}
