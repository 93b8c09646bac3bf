package etcdflags

import (
	"cmp"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/installer"
)

// findInstaller returns the installer of a host, or nil. Files of previously used installers may remain on a host, so
// several installers can match. findInstaller prefers an installer that has etcd data, and next an installer that has a
// systemd unit.
func findInstaller(host fs.FS, hasOwnEtcd bool) (found *installer.Installer) {
	units := serviceUnits(host)
	for _, row := range installer.Table {
		switch i, hasUnit := detectInstallation(host, row, units); {
		case i == nil, hasOwnEtcd && i.RunsEtcd && !hasData(host, i):
		case hasData(host, i) && hasUnit:
			return i
		case found == nil, !hasData(host, found) && (hasData(host, i) || hasUnit):
			found = i
		}
	}
	return found
}

// detectInstallation returns the installer that row describes, with the paths that it uses on this host. It returns nil
// if the host has neither the installer's Mark path nor its unit.
func detectInstallation(host fs.FS, row installer.Row, units map[string]string) (_ *installer.Installer, hasUnit bool) {
	usual := row("", "")

	// Find the unit that starts the installer's server.
	var unit Setup
	var started service
	units = maps.Clone(units)
	maps.DeleteFunc(units, func(name, _ string) bool {
		matches, _ := path.Match(usual.Units, name)
		return !matches
	})
	for _, name := range slices.Sorted(maps.Keys(units)) {
		s := Setup{Path: units[name], Name: name, host: host}
		u := s.readService()
		// The unit may start a wrapper script, which hides the installer's arguments. So a unit that is named after the
		// installer also counts, unless it starts an agent.
		isWrapped := name == usual.Word() && !slices.Contains(u.command, "agent")
		if isWrapped || slices.Contains(u.command, "server") || slices.Contains(u.command, "controller") {
			unit = s
			started = u
			break
		}
	}

	server := serverOf(host, usual, started)
	i := row(rootOf(usual, server), unit.Name)
	i.Server = server

	switch {
	case exists(host, i.Mark):
	case unit.Path != "":
		// The Mark path is missing, for example on a new data disk. The unit still shows that the host uses this
		// installer.
		i.Mark = unit.Path
	default:
		return nil, false
	}
	return i, unit.Path != ""
}

// rootOf returns the --data-dir of an installer, or "".
func rootOf(i *installer.Installer, s installer.Server) string {
	root := s.Value("data-dir")
	// Only k0s has the "controller" command. Do not read -d as the data directory there, because for k0s it means
	// --debug.
	if !slices.Contains(s.Args, "controller") {
		root = cmp.Or(s.Value("data-dir", "d"), s.Environment[strings.ToUpper(i.Name)+"_DATA_DIR"])
	}
	return strings.TrimSuffix(root, "/")
}

// ofInstaller returns the setup of the etcd that an installer runs.
func ofInstaller(host fs.FS, i *installer.Installer) *Setup {
	s := &Setup{Name: mainName, Installer: i, Err: i.Refusal(), host: host}
	s.Flags, _ = parseConfig([]byte(s.read(i.Settings))) // the installer rewrites this file at each start
	s.Flags = append(s.Flags, "--data-dir="+i.DataDir)
	return s
}

// IsManaged reports whether an installer starts this etcd, and manages its members.
func (s *Setup) IsManaged() bool { return s.Installer != nil && s.Installer.RunsEtcd }

// UsesSQLite reports whether the installer keeps its cluster in SQLite, so that the host has no etcd.
func (s *Setup) UsesSQLite() bool {
	return s.IsManaged() && exists(s.host, s.Installer.SQLite) && !hasData(s.host, s.Installer)
}

func hasData(host fs.FS, i *installer.Installer) bool {
	return i.DataDir != "" && exists(host, i.DataDir+"/member")
}

func exists(host fs.FS, name string) bool {
	_, err := fs.Stat(host, strings.TrimPrefix(name, "/"))
	return err == nil
}

// ManagerOf returns this host's installer if the installer runs the etcd of the given cluster, and nil otherwise.
// cluster is the cluster id, or 0 if unknown.
func (s *Setup) ManagerOf(cluster uint64) *installer.Installer {
	if !s.IsManaged() {
		return nil
	}
	return s.installerOf(cluster)
}

// CommandsFor returns the commands to suggest for repairing a cluster. cluster is the cluster id, or 0 if unknown.
func (s *Setup) CommandsFor(cluster uint64) installer.Commands {
	return s.installerOf(cluster).Commands()
}

// installerOf returns this host's installer. It returns nil if the installer uses SQLite, or if the host's etcd data
// belongs to a different cluster.
func (s *Setup) installerOf(cluster uint64) *installer.Installer {
	if s.Installer == nil || s.UsesSQLite() {
		return nil
	}
	if own := s.Owner().Cluster; own != 0 && cluster != 0 && own != cluster {
		return nil
	}
	return s.Installer
}
