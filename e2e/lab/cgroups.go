//go:build linux

package lab

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
)

// A cgroup is a directory in one hierarchy.
type cgroup struct {
	Controllers string // of version 1, such as "cpu,cpuacct" or "name=systemd"; empty for version 2
	Dir         string
}

// cgroups has a cgroup in each hierarchy of the machine. A node has a cgroup namespace whose root is a child of the lab's cgroups.
// systemd, kubelet and runc make theirs below it, and never see the rest.
type cgroups []cgroup

// kubeletControllers are the controllers of version 2 that kubelet requires.
var kubeletControllers = []string{"cpu", "cpuset", "memory", "pids"}

// planCgroups chooses the cgroups of the lab in dir, and records them there before they exist.
func planCgroups(dir string) (cgroups, error) {
	membership, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	mounts, err := procfs.GetMounts()
	if err != nil {
		return nil, err
	}

	parents, err := parentCgroups(string(membership), mounts)
	if err != nil {
		return nil, err
	}

	groups := parents.child(filepath.Base(dir))
	text, err := json.Marshal(groups)
	if err != nil {
		return nil, err
	}
	return groups, os.WriteFile(filepath.Join(dir, "cgroups.json"), text, 0o644)
}

func loadCgroups(dir string) (groups cgroups, err error) {
	text, err := os.ReadFile(filepath.Join(dir, "cgroups.json"))
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &groups)
	return groups, err
}

// parentCgroups returns where a process with the given /proc/self/cgroup makes its labs. In the hybrid layout, that is its own
// cgroups, so that its limits apply.
func parentCgroups(membership string, mounts []*procfs.MountInfo) (cgroups, error) {
	var own cgroups
	for line := range strings.Lines(membership) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(rest, ":")
		if i := slices.IndexFunc(mounts, func(m *procfs.MountInfo) bool { return isHierarchy(m, controllers) }); i >= 0 {
			own = append(own, cgroup{controllers, filepath.Join(mounts[i].MountPoint, strings.TrimPrefix(path, mounts[i].Root))})
		}
	}
	if len(own) == 0 {
		return nil, errors.New("no cgroups are mounted")
	}
	if own.onlyV2() {
		return delegatingAncestor(own[0].Dir)
	}
	return own, nil
}

func isHierarchy(m *procfs.MountInfo, controllers string) bool {
	if controllers == "" {
		return m.FSType == "cgroup2"
	}
	first, _, _ := strings.Cut(controllers, ",")
	option, want, _ := strings.Cut(first, "=")
	got, ok := m.SuperOptions[option]
	return m.FSType == "cgroup" && ok && got == want
}

// delegatingAncestor returns the nearest cgroup at or above dir whose children have kubelet's controllers. In version 2, a cgroup
// with processes cannot pass controllers on, and the lab enables none outside of its own cgroups.
func delegatingAncestor(dir string) (cgroups, error) {
	for ; ; dir = filepath.Dir(dir) {
		text, err := os.ReadFile(filepath.Join(dir, "cgroup.subtree_control"))
		if err != nil {
			return nil, fmt.Errorf("no cgroup above this process enables the controllers %v for its children\n"+
				"hint: run the command with systemd-run --scope -p Delegate=yes", kubeletControllers)
		}
		enabled := strings.Fields(string(text))
		if !slices.ContainsFunc(kubeletControllers, func(c string) bool { return !slices.Contains(enabled, c) }) {
			return cgroups{{Dir: dir}}, nil
		}
	}
}

func (c cgroups) onlyV2() bool { return len(c) == 1 && c[0].Controllers == "" }

func (c cgroups) child(name string) cgroups {
	children := slices.Clone(c)
	for i := range children {
		children[i].Dir = filepath.Join(children[i].Dir, name)
	}
	return children
}

// create makes the cgroups unless they exist.
func (c cgroups) create() error {
	for _, g := range c {
		if err := os.Mkdir(g.Dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
		if slices.Contains(strings.Split(g.Controllers, ","), "cpuset") {
			// A new cpuset of version 1 is empty, and takes no process.
			if err := errors.Join(g.inherit("cpuset.cpus"), g.inherit("cpuset.mems")); err != nil {
				return err
			}
		}
	}
	return nil
}

func (g cgroup) inherit(file string) error {
	value, err := os.ReadFile(filepath.Join(filepath.Dir(g.Dir), file))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(g.Dir, file), value, 0)
}

// delegate passes kubelet's controllers on to the children. Version 1 does that by itself.
func (c cgroups) delegate() error {
	if !c.onlyV2() {
		return nil
	}
	return os.WriteFile(filepath.Join(c[0].Dir, "cgroup.subtree_control"), []byte("+"+strings.Join(kubeletControllers, " +")), 0)
}

// procs returns the files to which a process writes 0 to enter the cgroups.
func (c cgroups) procs() []string {
	var files []string
	for _, g := range c {
		files = append(files, filepath.Join(g.Dir, "cgroup.procs"))
	}
	return files
}

// mounts returns the hierarchies of a node, at dir. In a cgroup namespace, the kernel refuses to make a new hierarchy, so
// systemd's attempts at others change nothing.
func (c cgroups) mounts(dir string) []mount {
	if c.onlyV2() {
		return []mount{{target: dir, kind: "cgroup2"}}
	}
	all := []mount{tmpfs(dir, "755")}
	for _, g := range c {
		name, named := strings.CutPrefix(g.Controllers, "name=")
		m := mount{target: filepath.Join(dir, cmp.Or(name, "unified")), kind: "cgroup", options: g.Controllers}
		switch {
		case named:
			m.options = "none," + m.options
		case name == "":
			m.kind = "cgroup2"
		}
		all = append(all, m)
	}
	return all
}

// remove removes the cgroups and all below them. It waits for killed processes to leave.
func (c cgroups) remove() error {
	return poll(context.Background(), func() error {
		var errs []error
		for _, g := range c {
			errs = append(errs, removeDirectories(g.Dir))
		}
		return errors.Join(errs...)
	})
}

func removeDirectories(dir string) error {
	// runc freezes a container for a moment, and in version 1 not even SIGKILL ends a frozen process. Other hierarchies lack the file.
	_ = os.WriteFile(filepath.Join(dir, "freezer.state"), []byte("THAWED"), 0)
	entries, _ := os.ReadDir(dir) // if it fails, so does Remove
	for _, e := range entries {
		if e.IsDir() {
			if err := removeDirectories(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	if err := os.Remove(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
