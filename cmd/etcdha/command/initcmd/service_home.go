package initcmd

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// showHomes is added to the drop-in. A bind mount of the file alone would miss a new version of it, with a new key.
const showHomes = "\n[Service]\n# Backups include a file from a home directory.\nProtectHome=read-only\n"

// showKeptFiles lets the service read the home directories if backups keep a file there.
func (s *setup) showKeptFiles(f *config.File) (changed bool, err error) {
	var kept []string
	for _, c := range f.Clusters {
		names, _, _ := host.KeptFiles(c.WithFiles) // the proof reports an error
		kept = append(kept, names...)
	}
	at := slices.IndexFunc(kept, isInHome)
	if at < 0 {
		return false, nil
	}
	content, err := textfile.Read(dropInFile)
	if err != nil || strings.Contains(string(content), "\nProtectHome=") {
		return false, err
	}
	if err := host.WriteFile(dropInFile, string(content)+showHomes); err != nil {
		return false, err
	}
	s.ok("service", "%s now lets the service read /root and /home, because backups include %s", dropInFile, kept[at])
	return true, nil
}

// isInHome reports whether ProtectHome hides a file, or the target of a link.
func isInHome(name string) bool {
	target, _ := filepath.EvalSymlinks(name) // the proof reports a missing file
	return slices.ContainsFunc([]string{"/root/", "/home/"}, func(dir string) bool {
		return strings.HasPrefix(name, dir) || strings.HasPrefix(target, dir)
	})
}
