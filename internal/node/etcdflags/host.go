package etcdflags

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// Setup describes how a host runs one etcd: as a static pod, as a systemd unit, or through an installer.
type Setup struct {
	Name  string   // file name of the unit or manifest, without the extension
	Path  string   // path of the unit or manifest, or "" if the host has neither
	Flags []string // all of etcd's settings, converted to flags
	Image string   // image of the static pod, or "" for a unit

	ConfigFile string               // path of etcd's configuration file, or "" if there is none
	Unit       *systemdunit.Service // nil for a static pod

	Installer *installer.Installer // nil for kubeadm, and for an etcd that was set up by hand

	// Err, if not nil, is the reason why no command may stop, start or change this etcd.
	Err error

	// Unknown explains why the setup's files do not reveal the data directory. The directory may also be unknown when
	// this field is nil.
	Unknown error

	host    fs.FS
	texts   map[string]string // contents of the files that hold the settings, by path
	command []string          // the unit's command line
	workDir string            // the unit's WorkingDirectory=
	volumes staticpod.Mounts  // the container's volumes, or nil without a container
	probes  []url.URL         // URLs of the static pod's HTTP probes

	subMounts     []string // see [staticpod.Container.SubMounts]
	containerUser string   // the static pod's runAsUser, or the --user of the unit's container
	unitImage     string   // the image, if the unit runs etcd in a container

	servers     func() []server // returns the host's running etcds; nil if they cannot be seen
	pid         int             // the process from which Flags were read, or 0 if they come from files
	isWitnessed bool            // etcd runs in this unit, or [UnitRecord] names it
	hidesData   bool            // the unit's script chooses the data directory, whatever the unit says
}

// mainName is the usual name of etcd's unit or manifest.
const mainName = "etcd"

// Manifest is where kubelet finds the manifest of etcd.
const Manifest = staticpod.Dir + "/etcd.yaml"

// OfHost returns the setup of the main etcd on the host whose root directory is root. The main etcd is an installer's
// etcd, the unit or manifest named "etcd", or else the only other unit that runs etcd. If the choice is ambiguous, the
// result has Err set and no settings.
//
// If a script hides etcd's settings, the result has those of the running process, if any.
func OfHost(root string) *Setup { return ofHost(os.DirFS(root), serversOf(root)) }

// serversOf returns a function that finds the running etcds at its first call. It returns nil if root is not this host's.
func serversOf(root string) func() []server {
	if root != "/" {
		return nil
	}
	return sync.OnceValue(runningServers)
}

func ofHost(host fs.FS, servers func() []server) *Setup {
	s := mainOf(host, servers).revealed()

	// An installer's etcd takes precedence, unless the installer uses an external etcd. If the host has another etcd,
	// the installer's etcd wins only if it has data and the other etcd is not a static pod.
	switch found := findInstaller(host, s.Path != ""); {
	case found == nil:
	case !found.RunsEtcd:
		s.Installer = found
	case s.Path == "", s.Image == "" && hasData(host, found):
		return ofInstaller(host, found)
	}
	return s
}

// mainOf returns the setup of the host's main etcd, ignoring installers.
func mainOf(host fs.FS, servers func() []server) *Setup {
	usual := setupOf(host, mainName, nil)
	usual.servers = servers
	if usual.Image != "" || usual.Path != "" && isEnabled(host, mainName) {
		return usual
	}

	others := usual.otherUnits()
	if len(others) == 1 && others[0].isSecondEtcd() {
		return usual
	}

	switch hasOwnData := usual.DataDir() != "" && exists(host, usual.DataDir()); {
	case len(others) == 1 && (usual.Path == "" || others[0].revealed().hasReplaced(usual)):
		return others[0]
	case len(others) == 0, hasOwnData:
		return usual
	}
	return &Setup{Name: mainName, Err: fail.WithHint(fail.Unsafef(
		"cannot tell which etcd to use: this host has several systemd units for etcd, such as %s", others[0].Path),
		"remove the unused units. The commands etcdha member join and etcdha member guard also accept --endpoints to select a unit")}
}

// IsUnused reports whether the setup is a disabled unit that has no data, and has set none aside. Debian's packages bring such a
// unit to hosts that need only etcdctl.
func (s *Setup) IsUnused() bool {
	if s.Unit == nil || s.DataDir() == "" || isEnabled(s.host, s.Name) {
		return false
	}

	entries, err := fs.ReadDir(s.host, path.Join(".", s.DataDir()))
	hasData := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return datadir.IsMemberName(e.Name()) })
	return errors.Is(err, fs.ErrNotExist) || err == nil && !hasData
}

// All returns the setup of each etcd that has a manifest or a unit on the host. As in [OfHost], the running process supplies
// the settings that a script hides. It omits an installer's etcd, even if that runs in the installer's unit.
func All(root string) []*Setup { return allOf(os.DirFS(root), serversOf(root)) }

func allOf(host fs.FS, servers func() []server) []*Setup {
	usual := setupOf(host, mainName, nil)
	usual.servers = servers

	all := append([]*Setup{usual, setupOf(host, Events, nil)}, usual.otherUnits()...)
	for i, s := range all {
		s.servers = servers
		all[i] = s.revealed()
	}

	found := findInstaller(host, true)
	return slices.DeleteFunc(all, func(s *Setup) bool {
		isOfInstaller := found != nil && found.RunsEtcd && slices.Contains(found.Server.UnitFiles, s.Path)
		return s.Path == "" || isOfInstaller
	})
}

// Reread reads the setup from disk again and returns the result.
func (s *Setup) Reread() *Setup { return setupOf(s.host, s.Name, nil) }

// Empty returns the setup of a host whose etcd is about to get its first manifest or unit.
func Empty(root string) *Setup { return &Setup{Name: mainName, host: os.DirFS(root)} }

// Events is the name that Kubespray gives to a second etcd, which stores Kubernetes events.
const Events = "etcd-events"

// OfEvents returns the setup of the host's [Events] etcd.
func OfEvents(root string) *Setup { return setupOf(os.DirFS(root), Events, nil) }

// setupOf reads the setup from the manifest or unit named program. texts maps file paths to contents that replace the
// files on disk.
//
// The order of preference is: the active manifest, an enabled unit, a manifest that was moved aside, a disabled unit.
// An empty manifest is skipped, because a shell creates such a file when it redirects a command's output.
func setupOf(host fs.FS, program string, texts map[string]string) *Setup {
	var units []string
	for _, dir := range unitDirs {
		units = append(units, path.Join(dir, program+".service"))
	}

	aside := staticpod.Aside(program)
	names := []string{staticpod.InPlace(program), aside, aside + ".old"}
	if isEnabled(host, program) {
		names = slices.Insert(names, 1, units...)
	}

	var invalid error
	for _, name := range append(names, units...) {
		s := &Setup{Path: name, Name: program, host: host, texts: maps.Clone(texts)}
		if path.Ext(name) == ".service" {
			s.readUnit()
		} else if err := s.readManifest(); name == staticpod.InPlace(program) {
			invalid = err
		}
		if len(s.Flags) > 0 || s.Unknown != nil {
			return s
		}
	}

	return &Setup{Name: program, Unknown: invalid, host: host}
}

// read returns the text of a file, or "" if it cannot be read.
func (s *Setup) read(name string) string {
	if text, known := s.texts[name]; known {
		return text
	}

	f, err := systemdunit.Host{FS: s.host}.Read(path.Join("/", name))
	if err != nil {
		return ""
	}

	if s.texts == nil {
		s.texts = make(map[string]string)
	}
	s.texts[name] = f.Text
	return f.Text
}

// readManifest reads etcd's settings from the manifest of a static pod. A missing or empty file is not an error.
func (s *Setup) readManifest() error {
	text := s.read(s.Path)
	if strings.TrimSpace(text) == "" {
		return nil
	}

	pod, err := staticpod.Parse(s.Path, []byte(text))
	if err != nil {
		return err
	}
	c, err := pod.Main()
	if c.Image == "" {
		return cmp.Or(err, fmt.Errorf("%s is not a valid manifest: it has no image", s.Path))
	}

	s.Flags = append(fromEnvironment(c.Env), c.Args...)
	s.Image = c.Image
	s.volumes = c.Mounts
	s.probes = c.Probes
	s.subMounts = c.SubMounts
	s.containerUser = c.User
	return nil
}

// Value returns the value of a setting, or "".
func (s *Setup) Value(name string) string {
	value, _ := Value(s.Flags, name)
	return value
}

// User returns the name or the id of the user as which the unit or the manifest runs etcd. It returns "" for root, and if the
// files do not tell: a unit's User= does not apply inside a container, and systemd chooses a dynamic user at each start.
func (s *Setup) User() string {
	user := s.containerUser
	if s.Unit != nil && !s.InContainer() && !s.HasDynamicUser() {
		user = s.Unit.Setting("User")
	}

	if user == "root" || user == "0" {
		return ""
	}
	return user
}

// Files returns the sorted paths of the files that hold etcd's settings.
func (s *Setup) Files() []string { return slices.Sorted(maps.Keys(s.texts)) }
