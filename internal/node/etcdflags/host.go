package etcdflags

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// Setup is how a host is set up to run an etcd: by the manifest of a static pod, by a unit of systemd, or by an installer.
type Setup struct {
	Name  string   // of the unit or the manifest, without its extension
	Path  string   // of the manifest or unit; "" if the host has neither
	Flags []string // all settings
	Image string   // of the manifest; "" for a unit

	ConfigFile string               // from which Flags were read; "" without one
	Unit       *systemdunit.Service // nil for a static pod

	Installer *installer.Installer // nil for kubeadm, and for an etcd that was set up by hand
	Err       error                // why no command may stop, start or change this etcd
	Unknown   error                // why its files do not show where the data are; may be nil even then

	host    fs.FS
	texts   map[string]string // the files with the settings, by path
	command []string          // of a unit
	workDir string            // WorkingDirectory= of a unit
	volumes staticpod.Mounts  // of a container
	probes  []url.URL         // of a static pod

	unitImage string // of a container that a unit runs
}

// mainName is the usual name of the unit or the manifest.
const mainName = "etcd"

// Manifest is where kubelet finds the manifest of etcd.
const Manifest = staticpod.Dir + "/etcd.yaml"

// OfHost returns the main etcd of the host with this root directory. That is the etcd of an installer, the one with the name etcd, or the
// only other one. If that leaves a choice, the result has only an Err.
func OfHost(root string) *Setup {
	host := os.DirFS(root)
	s := mainOf(host)
	switch by := findInstaller(host, s.Path != ""); {
	case by == nil:
	case !by.RunsEtcd:
		s.Installer = by
	case s.Path == "", s.Image == "" && hasData(host, by): // otherwise it uses an external etcd, or was removed
		return ofInstaller(host, by)
	}
	return s
}

func mainOf(host fs.FS) *Setup {
	usual := setupOf(host, mainName, nil)
	if usual.Image != "" || usual.Path != "" && isEnabled(host, mainName) {
		return usual
	}
	others := otherUnits(host)
	switch hasOwnData := usual.DataDir() != "" && exists(host, usual.DataDir()); {
	case len(others) == 0, hasOwnData:
		return usual
	case len(others) == 1 && usual.Path == "":
		return others[0]
	}
	return &Setup{Name: mainName, Err: fail.WithHint(fail.Unsafef("cannot tell which etcd to use: this host has several systemd "+
		"units for etcd, such as %s", others[0].Path),
		"remove the unused units. The commands etcdha member join and etcdha member guard also accept --endpoints to select a unit")}
}

// All returns each etcd that the host has a manifest or a unit for.
func All(root string) []*Setup {
	host := os.DirFS(root)
	all := append([]*Setup{setupOf(host, mainName, nil), setupOf(host, Events, nil)}, otherUnits(host)...)
	return slices.DeleteFunc(all, func(s *Setup) bool { return s.Path == "" })
}

// otherUnits returns the units that run etcd under other names than the usual two.
func otherUnits(host fs.FS) (found []*Setup) {
	units := serviceUnits(host)
	for _, name := range slices.Sorted(maps.Keys(units)) {
		s := &Setup{Path: units[name], Name: name, host: host}
		if name == mainName || name == Events || !strings.Contains(s.read(s.Path), "etcd") {
			continue
		}
		if s.readUnit(); s.startsServer() {
			found = append(found, s)
		}
	}
	return found
}

// Reread returns the setup of the same name as it is now.
func (s *Setup) Reread() *Setup { return setupOf(s.host, s.Name, nil) }

// Empty returns the setup of a host whose etcd is about to get its first manifest or unit.
func Empty(root string) *Setup { return &Setup{Name: mainName, host: os.DirFS(root)} }

// Events is the name of a second etcd for the events of Kubernetes, as Kubespray has it.
const Events = "etcd-events"

// OfEvents is [OfHost] for [Events].
func OfEvents(root string) *Setup { return setupOf(os.DirFS(root), Events, nil) }

// setupOf returns the setup of a host on which some files have other texts. A manifest that was moved aside counts if kubelet has no other one,
// and systemd does not start etcd at boot. An empty one does not count: a shell has opened it for the output of a command.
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

// readManifest reads the settings of the etcd in a static pod. A missing or empty file has none.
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
	s.Flags, s.Image, s.volumes = append(fromEnvironment(c.Env), c.Args...), c.Image, c.Mounts
	s.probes = c.Probes
	return nil
}

// Value returns the value of a setting, or "".
func (s *Setup) Value(name string) string {
	value, _ := Value(s.Flags, name)
	return value
}

// Files returns the paths of the files with the settings.
func (s *Setup) Files() []string { return slices.Sorted(maps.Keys(s.texts)) }
