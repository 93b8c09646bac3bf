//go:build linux

package lab

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/procfs"
)

func TestHybridCgroups(t *testing.T) {
	got, err := parentCgroups("4:net_cls:/\n3:name=systemd:/a\n2:cpu,cpuacct:/outer/b\n0::/c\n", []*procfs.MountInfo{
		{FSType: "cgroup", Root: "/", MountPoint: "/cg/other", SuperOptions: map[string]string{"name": "other"}},
		{FSType: "cgroup", Root: "/", MountPoint: "/cg/systemd", SuperOptions: map[string]string{"name": "systemd"}},
		{FSType: "cgroup", Root: "/outer", MountPoint: "/cg/cpu", SuperOptions: map[string]string{"cpu": "", "cpuacct": ""}},
		{FSType: "cgroup2", Root: "/", MountPoint: "/cg/unified"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(cgroups{{"name=systemd", "/cg/systemd/a"}, {"cpu,cpuacct", "/cg/cpu/b"}, {"", "/cg/unified/c"}}, got); diff != "" {
		t.Error(diff)
	}
}

// In version 2, a lab is below the nearest cgroup that passes on all of kubelet's controllers.
func TestCgroupsV2(t *testing.T) {
	root := t.TempDir()
	enable := func(dir, controllers string) {
		if err := writeFile(filepath.Join(root, dir, "cgroup.subtree_control"), []byte(controllers), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	parents := func() (cgroups, error) {
		return parentCgroups("0::/user.slice/session.scope\n", []*procfs.MountInfo{{FSType: "cgroup2", Root: "/", MountPoint: root}})
	}
	enable("user.slice/session.scope", "")
	enable("user.slice", "cpu memory pids\n")
	enable("", "memory pids\n")
	if _, err := parents(); err == nil || !strings.Contains(err.Error(), "cpuset") {
		t.Errorf("without cpuset, got the error %v", err)
	}

	enable("", "cpuset cpu io memory pids\n")
	got, err := parents()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(cgroups{{Dir: root}}, got); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]mount{{target: "sys", kind: "cgroup2"}}, got.mounts("sys"), cmp.AllowUnexported(mount{})); diff != "" {
		t.Error(diff)
	}
	own := got.child("lab")
	if err := own.create(); err != nil {
		t.Fatal(err)
	}
	enable("lab", "")
	if err := own.delegate(); err != nil {
		t.Fatal(err)
	}
	if text, _ := os.ReadFile(filepath.Join(root, "lab/cgroup.subtree_control")); string(text) != "+cpu +cpuset +memory +pids" {
		t.Errorf("the lab enables %q for its nodes", text)
	}
}
