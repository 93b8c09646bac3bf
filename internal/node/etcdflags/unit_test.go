package etcdflags_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

func TestEtcdAndTheAPIServerAreReadAlike(t *testing.T) {
	const (
		start  = "Environment=VALUE=OLD\nExecStart=/bin/PROGRAM FLAG=${VALUE}\n"
		file   = "EnvironmentFile=/a.env\n-- a.env --\n"
		dropIn = "-- etc/systemd/system/PROGRAM.service.d/"
	)
	etcd := strings.NewReplacer("PROGRAM", "etcd", "FLAG", "--data-dir", "OLD", "/old", "NEW", "/new")
	api := strings.NewReplacer("PROGRAM", "kube-apiserver", "FLAG", "--etcd-servers", "OLD", "http://old:1", "NEW", "http://new:1")
	for name, lines := range map[string]string{
		"a continued line":  "ExecStart=/bin/PROGRAM $ARGS\n" + file + "ARGS=\"--name=n1 \\\n  FLAG=NEW\"",
		"spaces around =":   start + file + "VALUE = NEW",
		"a pattern":         start + "EnvironmentFile=/*.env\n-- a.env --\nVALUE=NEW",
		"another section":   start + "Environment=VALUE=NEW\n[Install]\nEnvironment=VALUE=OLD",
		"a hidden drop-in":  start + "Environment=VALUE=NEW\n" + dropIn + ".a.conf --\n[Service]\nEnvironment=VALUE=OLD",
		"a drop-in for all": start + "-- etc/systemd/system/service.d/a.conf --\n[Service]\nEnvironment=VALUE=NEW",
		"a shell":           "ExecStart=/bin/bash -ec 'exec /bin/PROGRAM FLAG=\"${VALUE}\"'\n" + file + "VALUE=NEW",
	} {
		t.Run(name, func(t *testing.T) {
			files := unit("PROGRAM", lines)
			f, err := etcdservers.Read(os.DirFS(hostWith(t, api.Replace(files), "\n")), "/etc/systemd/system/kube-apiserver.service")
			expect.NoError(t, err)
			if dir := etcdflags.OfHost(hostWith(t, etcd.Replace(files), "\n")).DataDir(); dir != "/new" || f.Servers[0] != "http://new:1" {
				t.Errorf("data directory %q, servers %q", dir, f.Servers)
			}
		})
	}
}

// The unit is found under any name, even if it is invalid. Otherwise the host would count as new.
func TestAnUnknownDataDirectoryIsNotTheDefault(t *testing.T) {
	for _, c := range []struct{ lines, data, reason string }{
		{"\nEnvironmentFile=-/missing", "/w/default.etcd", ""},
		{" '--data-dir=/my data' --name=%m", "/my data", ""},
		{" --data-dir=/d\nEnvironmentFile=/missing", "/d", ""},
		{"\nEnvironmentFile=/e\n-- e --\n# Latin-1: \xe4\nETCD_DATA_DIR=/d", "/d", ""},
		{" --data-dir=${STATE_DIRECTORY}", "", ""},
		{" --data-dir=%S/etcd", "", "systemd replaces %S"},
		{"\nEnvironmentFile=/missing", "", "/missing does not exist"},
		{" --data-dir=/d $MORE\nEnvironmentFile=/missing", "", "/missing does not exist"},
		{"\nEnvironmentFile=-/etc", "", "/etc: is not a regular file"},
		{"\nEnvironmentFile=/e\n-- e --\n# old \\\nETCD_DATA_DIR=/d", "", "ends in a backslash"},
		{"\nPassEnvironment=ETCD_DATA_DIR", "", "is inherited from systemd's environment"},
		{" '--data-dir=/d", "", "a quote is not closed"},
		{"\n[Install", "", "a section header has no closing bracket"},
		{"\nExecStart=/bin/etcd --data-dir=/d", "", "more than one ExecStart="},
	} {
		for _, name := range []string{"etcd", "store"} {
			s := etcdflags.OfHost(hostWith(t, unit(name, "WorkingDirectory=/w\nExecStart=/bin/etcd"+c.lines), "\n"))
			what := fmt.Sprintf("%s with %q: ", name, c.lines)
			expect.Equal(t, what+"the unit is found", s.Path != "", true)
			expect.Equal(t, what+"data directory", s.DataDir(), c.data)
			if !strings.Contains(fmt.Sprint(s.Unknown), c.reason) {
				t.Errorf("%sgot the reason %v, want %q", what, s.Unknown, c.reason)
			}
		}
	}
}

func TestJoiningKeepsTheSyntaxOfAnEnvironmentFile(t *testing.T) {
	for before, want := range map[string]string{
		"ETCD_NAME = m1": "ETCD_NAME = m1\nETCD_INITIAL_CLUSTER=m1=http://a:1\nETCD_INITIAL_CLUSTER_STATE=existing\n",
		"ARGS=\"--initial-cluster=m1=http://b:1 \\\n --initial-cluster-state=new\"": "ARGS=\"--initial-cluster=m1=http://a:1 \\\n" +
			" --initial-cluster-state=existing\"\n",
	} {
		root := hostWith(t, unit("etcd", "EnvironmentFile=/*.env\nExecStart=/bin/etcd $ARGS\n-- a.env --\n"+before), "\n")
		if path, text, err := etcdflags.OfHost(root).Joining("m1=http://a:1"); path != "/a.env" || text != want {
			t.Errorf("%q becomes %q in %q: %v", before, text, path, err)
		}
	}
}
