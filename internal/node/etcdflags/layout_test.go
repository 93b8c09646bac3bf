package etcdflags_test

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// hostWith returns the root of a host with the files of a txtar archive.
func hostWith(t *testing.T, archive, lineEnd string) string {
	root := t.TempDir()
	for _, f := range txtar.Parse([]byte(archive)).Files {
		write(t, filepath.Join(root, f.Name), strings.ReplaceAll(string(f.Data), "\n", lineEnd))
	}
	return root
}

func unit(name, lines string) string {
	return "-- etc/systemd/system/" + name + ".service --\n[Service]\n" + lines + "\n"
}

func TestDataDirectoryOnTheHostIsFoundOrUnknown(t *testing.T) {
	const pod = "-- etc/kubernetes/manifests/etcd.yaml --\nspec:\n  containers: [{image: etcd, command: [etcd, " +
		"--data-dir=/d/etcd], volumeMounts: [{name: a, mountPath: /d}, {name: b, mountPath: /d/etcd}]}]\n" +
		"  volumes: [{name: a, hostPath: {path: /a}}, {name: b, "
	for _, c := range []struct {
		files, data, installer string
		refused                bool
	}{
		{files: ""},
		{files: pod + "hostPath: {path: /restored}}]", data: "/restored"},
		{files: pod + "emptyDir: {}}]"},
		{files: unit("etcd", "ExecStart=/bin/etcd \\\n# a comment\n  --data-dir /d"), data: "/d"},
		{files: unit("etcd", "WorkingDirectory=/w\nExecStart=/bin/etcd --name=m1"), data: "/w/m1.etcd"},
		{files: unit("etcd", "WorkingDirectory=/w\nExecStart=/bin/start.sh")},
		{files: unit("etcd", "WorkingDirectory=/w\nExecStart=/bin/etcd --data-dir=./d"), data: "/w/d"},
		{files: unit("etcd", "WorkingDirectory=~\nExecStart=/bin/etcd")},
		{files: unit("etcd", "ExecStart=/bin/etcd"), data: "/default.etcd"},
		{files: unit("etcd", "ExecStart=/bin/etcd") + "-- bin/etcd --\n#!/bin/sh"},
		{files: unit("etcd", "ExecStart=/bin/etcd --name m1"), data: "/m1.etcd"},
		{files: unit("etcd", "ExecStart=/bin/etcd --data-dir=d"), data: "/d"},
		{files: unit("etcd", "ExecStart=/bin/etcd --config-file=c") + "-- c --\nname: m1", data: "/m1.etcd"},
		{files: unit("etcd", `ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /bin/etcd --name=m1"`), data: "/m1.etcd"},
		{files: unit("etcd", `ExecStart=/bin/bash -c "ETCD_DATA_DIR=/d /bin/etcd"`)},
		{files: unit("etcd", `ExecStart=/bin/bash -c "cd /w && /bin/etcd --data-dir=d"`)},
		{files: unit("etcd", "ExecStart=/bin/start.sh --data-dir=d")},
		{files: unit("etcd", "ExecStart=/bin/docker run -v /srv:/d example.com/etcd:v3 --data-dir d")},
		{files: unit("etcd", "ExecStart=/bin/etcd --config-file=/c") + "-- c --\ndata-dir: /d\nwal-dir:", data: "/d"},
		{files: unit("etcd", "WorkingDirectory=/w\nExecStart=/bin/etcd --config-file=/missing")},
		{
			files: unit("etcd", "ExecStart=/bin/docker run --rm --name etcd -v /srv/e:/d:Z example.com/etcd:v3 etcd --data-dir /d/m"),
			data:  "/srv/e/m",
		},
		{files: unit("db", "ExecStart=/bin/podman run -e ETCD_DATA_DIR=/d --mount type=bind,src=/srv,dst=/d example.com/etcd"), data: "/srv"},
		{files: unit("etcd", "ExecStart=/bin/docker run -v data:/var/lib/etcd example.com/etcd:v3 --data-dir /var/lib/etcd")},
		{files: unit("etcd", "ExecStart=/bin/docker run example.com/etcd:v3 --data-dir /var/lib/etcd")},
		{
			files: unit("store", "ExecStart=/bin/etcd --data-dir=/d") + unit("etcd-backup", "ExecStart=/bin/etcdctl snapshot save /b/etcd"),
			data:  "/d",
		},
		{files: unit("a", "ExecStart=/bin/etcd --data-dir=/a") + unit("b", "ExecStart=/bin/etcd --data-dir=/b"), refused: true},

		{unit("k3s-edge", "ExecStart=/bin/k3s \\\n server \\\n\t'-d' \\\n\t'/x' \\\n"), "/x/server/db/etcd", "k3s", true},
		{unit("k3s-agent", "ExecStart=/bin/k3s agent"), "", "", false},
		{unit("k3s", "ExecStart=/bin/k3s server") + unit("etcd", "ExecStart=/bin/etcd --data-dir=/external"), "/external", "", false},
		{
			"-- etc/rancher/rke2/config.yaml --\ndata-dir: /old\n-- etc/rancher/rke2/config.yaml.d/a.yml --\ndata-dir: /new\n-- new/server/token --",
			"/new/server/db/etcd",
			"RKE2",
			true,
		},
		{unit("k0scontroller", "ExecStart=/bin/k0s controller --data-dir=/k"), "/k/etcd", "k0s", true},
		{unit("k0scontroller", "ExecStart=/bin/k0s controller") + "-- var/lib/k0s/etcd/member/a --\n" +
			"-- var/lib/rancher/k3s/server/db/etcd/member/a --", "/var/lib/k0s/etcd", "k0s", true},
		{unit("k3s", "ExecStart=/bin/start-k3s"), "/var/lib/rancher/k3s/server/db/etcd", "k3s", true},
		{unit("etcd", "ExecStart=/bin/etcd --data-dir=/d") + "-- etc/ssl/etcd/ssl/ca.pem --\n" +
			"-- var/lib/rancher/k3s/server/a --", "/d", "Kubespray", false},
		{"-- system/secrets/etcd/ca.crt --", "/var/lib/etcd", "Talos", true},
		{"-- etc/kubernetes/static-pod-resources/etcd-certs/a --", "/var/lib/etcd", "OpenShift", true},
	} {
		for _, lineEnd := range []string{"\n", "\r\n"} {
			s := etcdflags.OfHost(hostWith(t, c.files, lineEnd))
			name := cmp.Or(s.Installer, new(installer.Installer)).Name
			wal, known := s.WALDir()
			what := fmt.Sprintf("%s\nwith %q: ", c.files, lineEnd)
			expect.Equal(t, what+"data directory", s.DataDir(), c.data)
			expect.Equal(t, what+"installer", name, c.installer)
			expect.Equal(t, what+fmt.Sprintf("refused (%v)", s.Err), s.Err != nil, c.refused)
			expect.Equal(t, what+"WAL directory", wal, "")
			expect.Equal(t, what+"WAL directory is known", known, true)
		}
	}
}

func TestJoiningKeepsPackagesAndLineEnds(t *testing.T) {
	const packaged = "-- usr/lib/systemd/system/etcd.service --\n[Service]\nEnvironment=ETCD_NAME=m1\nExecStart=/bin/etcd"
	for _, c := range []struct{ files, lineEnd, path, part string }{
		{packaged, "\n", "/etc/systemd/system/etcd.service.d/etcdha.conf", "STATE=existing\n"},
		{packaged + " --initial-cluster-state=new", "\n", "", ""},
		{
			unit("etcd", "ExecStart=/bin/etcd --initial-cluster=m2=http://b:1,m1=http://a:1 --initial-cluster-state=existing "+
				"--initial-cluster=m1=http://c:1"),
			"\n", "/etc/systemd/system/etcd.service", "=m1=http://a:1 --initial-cluster-state=existing --initial-cluster=m1=http://a:1",
		},
		{
			unit("etcd", "Environment=ETCD_NAME=m1\nExecStart=/bin/etcd"),
			"\r\n",
			"/etc/systemd/system/etcd.service",
			"=m1\r\nEnvironment=ETCD_INITIAL_CLUSTER=m1=http://a:1\r\n",
		},
		{
			unit("etcd", "ExecStart=/bin/etcd --config-file=/c") + "-- c --\nname: m1\ninitial-cluster:\ninitial-cluster-state: 'new'",
			"\n", "/c", "initial-cluster: \"m1=http://a:1\"\ninitial-cluster-state: 'existing'",
		},
	} {
		path, text, err := etcdflags.OfHost(hostWith(t, c.files, c.lineEnd)).Joining("m1=http://a:1")
		expect.Equal(t, fmt.Sprintf("%s\nrefused (%v)", c.files, err), err != nil, c.path == "")
		expect.Equal(t, c.files+"\nchanged file", path, c.path)
		expect.Contains(t, text, c.part)
	}
}

func TestAHostWithAnInvalidManifestIsNotNew(t *testing.T) {
	s := etcdflags.OfHost(hostWith(t, "-- etc/kubernetes/manifests/etcd.yaml --\nspec: [", "\n"))
	if !strings.Contains(fmt.Sprint(s.Unknown), etcdflags.Manifest+" is not a valid manifest") {
		t.Error(s.Unknown)
	}
}

func TestAUnitWithoutFlagsGetsADropIn(t *testing.T) {
	before := etcdflags.OfHost(hostWith(t, unit("etcd", "ExecStart=/bin/etcd"), "\n"))
	after, err := before.Set("snapshot-count", "5")
	if err != nil {
		t.Fatal(err)
	}

	edits := after.EditsSince(before)
	if len(edits) != 1 || edits["/etc/systemd/system/etcd.service.d/etcdha.conf"] != "[Service]\nEnvironment=ETCD_SNAPSHOT_COUNT=5\n" {
		t.Errorf("edits: %q", edits)
	}
}

func TestUser(t *testing.T) {
	const pod = "-- etc/kubernetes/manifests/etcd.yaml --\nspec:\n  containers: [{name: etcd, image: etcd, command: [etcd]}]\n"
	unit := func(lines string) string { return "-- etc/systemd/system/etcd.service --\n[Service]\n" + lines + "\n" }

	for files, want := range map[string]string{
		unit("ExecStart=/bin/etcd"):                                         "",
		unit("User=root\nExecStart=/bin/etcd"):                              "",
		unit("User=etcd\nExecStart=/bin/etcd"):                              "etcd",
		unit("User=etcd\nExecStart=/bin/start.sh"):                          "etcd",
		unit("User=etcd\nDynamicUser=yes\nExecStart=/bin/etcd"):             "",
		unit("User=ops\nExecStart=/bin/docker run example.com/etcd:v3"):     "",
		unit("ExecStart=/bin/docker run --user 1001:0 example.com/etcd:v3"): "1001",
		unit("ExecStart=/bin/docker run -u nonroot example.com/etcd:v3"):    "",
		pod: "",
		pod + "  securityContext: {runAsUser: 1001}\n": "1001",
	} {
		if got := etcdflags.OfHost(hostWith(t, files, "\n")).User(); got != want {
			t.Errorf("%s: user %q, want %q", files, got, want)
		}
	}
}
