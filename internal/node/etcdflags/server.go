package etcdflags

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// serverOf reads an installer's settings from its unit and its configuration files. It follows pkg/configfilearg of k3s.
func serverOf(host fs.FS, usual *installer.Installer, u service) installer.Server {
	s := installer.Server{Environment: u.environment, UnitFiles: u.files}
	if usual.Config == "" {
		return s
	}
	if len(u.command) > 0 {
		s.Program, s.Args = u.command[0], u.command[1:]
	}

	named := cmp.Or(u.environment[strings.ToUpper(usual.Name)+"_CONFIG_FILE"], s.Value("config", "c"))
	s.Config = cmp.Or(named, usual.Config)
	if !path.IsAbs(s.Config) {
		s.Config = path.Join("/", u.workDir, s.Config)
	}

	merged := make(map[string][]string)
	for _, name := range append([]string{s.Config}, dropInsOf(host, s.Config)...) {
		f, err := systemdunit.Host{FS: host}.Read(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}

		s.Configs = append(s.Configs, name)
		mergeErr := mergeFile(merged, f) // merge even if an earlier file was invalid
		s.Unknown = cmp.Or(s.Unknown, err, mergeErr)
	}
	if len(s.Configs) == 0 && s.Config != usual.Config {
		s.Unknown = &fs.PathError{Op: "open", Path: s.Config, Err: fs.ErrNotExist}
	}

	for _, key := range slices.Sorted(maps.Keys(merged)) {
		for _, value := range merged[key] {
			s.Configured = append(s.Configured, "--"+key+"="+value)
		}
	}

	return s
}

func dropInsOf(host fs.FS, config string) (names []string) {
	entries, _ := fs.ReadDir(host, path.Clean(config)[1:]+".d") // most hosts have no drop-in directory
	for _, e := range entries {
		if !e.IsDir() && slices.Contains([]string{".yaml", ".yml"}, strings.ToLower(path.Ext(e.Name()))) {
			names = append(names, path.Join(config+".d", e.Name()))
		}
	}
	return names
}

func mergeFile(merged map[string][]string, f systemdunit.File) error {
	var settings map[string]any
	if err := yaml.Unmarshal([]byte(f.Text), &settings, keepNumbers); err != nil {
		return fmt.Errorf("%s is not a valid YAML mapping", f.Path) // the parser's error could leak a secret token
	}
	mergeSection(merged, "", settings)
	return nil
}

func keepNumbers(d *json.Decoder) *json.Decoder {
	d.UseNumber()
	return d
}

// mergeSection adds settings to merged. A key that ends with a plus sign appends to its earlier values. Any other key
// replaces them.
func mergeSection(merged map[string][]string, prefix string, settings map[string]any) {
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		name, appends := strings.CutSuffix(prefix+key, "+")
		if !appends {
			delete(merged, name)
		}

		switch value := settings[key].(type) {
		case nil:
		case map[string]any:
			mergeSection(merged, name+".", value)
		case []any:
			for _, item := range value {
				merged[name] = append(merged[name], fmt.Sprint(item))
			}
		default:
			merged[name] = append(merged[name], fmt.Sprint(value))
		}
	}
}
