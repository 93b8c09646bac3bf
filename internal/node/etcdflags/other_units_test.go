package etcdflags

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// setupWith returns the main etcd of a host that has the files of a txtar archive, and these processes.
func setupWith(archive string, servers ...server) *Setup {
	return ofHost(filesOf(archive), func() []server { return servers })
}

func filesOf(archive string) fstest.MapFS {
	host := make(fstest.MapFS)
	for _, f := range txtar.Parse([]byte(archive)).Files {
		host[f.Name] = &fstest.MapFile{Data: f.Data}
	}
	return host
}

func unitFile(name, lines string) string {
	return "-- etc/systemd/system/" + name + ".service --\n[Service]\n" + lines + "\n"
}

func recordOf(name string) string { return "-- " + UnitRecord[1:] + " --\n" + name + ".service\n" }

const strangerID = "40001"

func serverIn(unit, uid string, flags ...string) server {
	return server{pid: 1 << 30, uid: uid, unit: unit, flags: append([]string{"--name=m1"}, flags...), workDir: "/"}
}

func TestAUnitIsReadAndEditedAlikeUnderAnyName(t *testing.T) {
	const (
		flags     = "--name=m1 --data-dir=/d"
		variables = "Environment=ETCD_NAME=m1\nEnvironment=ETCD_DATA_DIR=/d\n"
		script    = "\n-- opt/start --\n#!/bin/bash\n"
	)
	for lines, isInFiles := range map[string]bool{
		`ExecStart=/bin/sh -c "etcd ` + flags + `"`:                                         true,
		`ExecStart=/bin/bash -ec "cd /; exec /bin/etcd ` + flags + `"`:                      true,
		variables + `ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /bin/etcd"`:                true,
		"ExecStart=/opt/start " + flags + script + `ulimit -n 9999; exec "/bin/etcd" "$@"`:  true,
		variables + "ExecStart=/bin/bash /opt/start" + script + "/bin/etcd 2>&1 | tee /log": true,
		"ExecStart=/opt/start " + flags + script + `exec $PROGRAM "$@"`:                     false,
		"ExecStart=/usr/bin/ionice -c2 /bin/etcd " + flags:                                  false,
	} {
		describe := func(s *Setup) string {
			after, err := s.Set(Quota, "5")
			if err != nil {
				return err.Error()
			}
			return strings.ReplaceAll(fmt.Sprint(s.DataDir(), s.CheckEditable(), after.EditsSince(s)), "etcd3.service", "etcd.service")
		}
		want := describe(setupWith(unitFile("etcd", lines)))
		expect.Contains(t, want, "/d<nil>")

		files := unitFile("etcd3", lines)
		expect.Equal(t, lines+": found without a witness", setupWith(files).Path != "", isInFiles)
		expect.Equal(t, lines+": while etcd runs", describe(setupWith(files, serverIn("etcd3", "0", "--data-dir=/d"))), want)
		expect.Equal(t, lines+": with a record", describe(setupWith(files+recordOf("etcd3"))), want)
	}
}

func TestAUnitThatOnlyUsesEtcdIsNotItsUnit(t *testing.T) {
	const script = "ExecStart=/opt/job\n-- opt/job --\n#!/bin/sh\n"
	for _, lines := range []string{
		`ExecStart=/bin/sh -c "du -c /var/lib/etcd"`,
		`ExecStart=/bin/sh -c "DIR=/var/lib/etcd /bin/etcdctl defrag"`,
		`ExecStart=/bin/sh -c "etcd grpc-proxy start"`,
		script + "etcd --version\ntar -cf /b \\\n  /var/lib/etcd\n# etcd --name=m1",
		script + "etcd --data-dir=/tmp/test &\netcdctl get a",
		"Type=oneshot\n" + script + "etcd --force-new-cluster",
	} {
		expect.Equal(t, lines, setupWith(unitFile("etcd-job", lines)).Path, "")
	}
}

func TestWhichUnitIsTheMainEtcd(t *testing.T) {
	const (
		opaque   = "ExecStart=/opt/start"
		packaged = "-- lib/systemd/system/etcd.service --\n[Service]\nExecStart=/bin/etcd --data-dir=/p\n-- p/member/wal --\n"
		enabled  = "-- etc/systemd/system/multi-user.target.wants/etcd.service --\n"
	)
	stopped := unitFile("etcd", "ExecStart=/bin/etcd --data-dir=/d") + "-- d/member/wal --\n"
	other := func(flags string) string { return unitFile("kv", opaque+" "+flags) }
	const secondPort = "--data-dir=/e --listen-client-urls=http://10.0.0.1:6666"
	second := serverIn("kv", "0", strings.Fields(secondPort)...)

	for name, c := range map[string]struct {
		files  string
		server server
		want   string
	}{
		"root's process":                {unitFile("kv", opaque), serverIn("kv", "0"), "kv"},
		"a stranger's process":          {unitFile("app", opaque), serverIn("app", strangerID), ""},
		"any user in a unit for etcd":   {unitFile("etcd3", opaque), serverIn("etcd3", strangerID), "etcd3"},
		"the etcd of a job":             {unitFile("check", "Type=oneshot\n"+opaque), serverIn("check", "0"), ""},
		"the etcd of a timer's job":     {unitFile("check", opaque) + "-- etc/systemd/system/check.timer --\n", serverIn("check", "0"), ""},
		"a process without a unit":      {unitFile("ssh", opaque), serverIn("", "0"), ""},
		"the record of a deleted unit":  {recordOf("kv"), server{}, ""},
		"beside an enabled unit":        {packaged + enabled + other("--data-dir=/e"), serverIn("kv", "0"), "etcd"},
		"in place of a package's unit":  {packaged + other("--data-dir=/e"), serverIn("kv", "0"), "kv"},
		"the same, from the record":     {packaged + other("--data-dir=/e") + recordOf("kv"), server{}, "kv"},
		"on the data of an old unit":    {stopped + other("--data-dir=/d"), serverIn("kv", "0", "--data-dir=/d"), "kv"},
		"beside a unitless etcd":        {other(secondPort) + recordOf("kv"), serverIn("", "0"), ""},
		"beside a stranger's etcd":      {other(secondPort) + recordOf("kv"), serverIn("", strangerID), "kv"},
		"its own etcd, started by hand": {other("--data-dir=/e") + recordOf("kv"), serverIn("", "0", "--data-dir=/e"), "kv"},
		"a second etcd":                 {stopped + other(secondPort), second, "etcd"},
		"a second etcd, with a package": {packaged + other(secondPort), second, "etcd"},
	} {
		got := ""
		if s := setupWith(c.files, c.server); s.Path != "" {
			got = s.Name
		}
		expect.Equal(t, name, got, c.want)
	}
}

func TestAUnitThatCannotBeEditedIsNamed(t *testing.T) {
	const direct = " --\n[Service]\nExecStart=/bin/etcd --name=m1\n"
	for unit, files := range map[string]string{
		"snap.etcd.etcd": unitFile("snap.etcd.etcd", "ExecStart=/usr/bin/snap run etcd"),
		"etcd3":          unitFile("etcd3", `ExecStart=/bin/sh -c ". /etc/etcd.env; exec etcd"`),
		"etcd":           "-- run/systemd/transient/etcd.service" + direct,
		"runtime":        "-- run/systemd/transient/runtime.service" + direct,
		"etcd@main":      "-- etc/systemd/system/etcd@.service" + direct,
	} {
		s := setupWith(files, serverIn(unit, "0", "--listen-client-urls=http://10.0.0.1:12379"))
		expect.Contains(t, fmt.Sprint(s.CheckEditable()), unit+".service ")
		expect.Equal(t, unit+": address", s.AsRunning().Value("listen-client-urls"), "http://10.0.0.1:12379")
	}
}

func TestAnEtcdWithoutAUnitIsReachedAtItsAddress(t *testing.T) {
	const url = "http://10.0.0.1:2379"
	usual, scratch := "--listen-client-urls="+url, "--listen-client-urls=http://127.0.0.1:40000"

	for name, c := range map[string]struct {
		servers []server
		want    string
	}{
		"root's process":          {[]server{serverIn("", "0", usual)}, url},
		"beside a rehearsal":      {[]server{serverIn("", "0", scratch), serverIn("", "0", usual)}, url},
		"beside a stranger's":     {[]server{serverIn("", strangerID), serverIn("", "0", usual)}, url},
		"only a stranger's":       {[]server{serverIn("", strangerID, usual)}, ""},
		"only a rehearsal":        {[]server{serverIn("", "0", scratch)}, ""},
		"two at etcd's own ports": {[]server{serverIn("", "0"), serverIn("", "0", usual)}, ""},
	} {
		expect.Equal(t, name, setupWith("", c.servers...).AsRunning().Value("listen-client-urls"), c.want)
	}
}

func TestAnEtcdWithoutAUnitPrecedesASecondEtcdInAScript(t *testing.T) {
	const usual = "http://10.0.0.1:2379"
	second := serverIn("dev", "0", "--listen-client-urls=http://127.0.0.1:12379")
	s := setupWith(unitFile("dev", "ExecStart=/opt/start"), second, serverIn("", "0", "--listen-client-urls="+usual))
	expect.Equal(t, "address", s.AsRunning().Value("listen-client-urls"), usual)
}

func TestAScriptThatChoosesTheDataDirectoryHidesIt(t *testing.T) {
	unit := unitFile("etcd", "Environment=ETCD_NAME=m1 ETCD_DATA_DIR=/d\nExecStart=/opt/start") + "-- opt/start --\n#!/bin/bash\n"
	for script, hides := range map[string]bool{
		"export A=b ETCD_DATA_DIR=/srv; exec etcd":         true,
		"exec env ETCD_WAL_DIR=/srv etcd":                  true,
		`exec etcd "$@" --data-dir /srv`:                   true,
		`FLAGS="--config-file=/etc/kv"; exec etcd $FLAGS`:  true,
		"# ETCD_DATA_DIR=/srv\nexec etcd --log-level=warn": false,
		`etcdutl defrag --data-dir "$ETCD_DATA_DIR"; etcd`: false,
		"export ETCD_UNSUPPORTED_ARCH=arm; exec etcd":      false,
	} {
		s := setupWith(unit + script)
		expect.Equal(t, script+": refused", s.CheckEditable() != nil, hides)
		expect.Equal(t, script+": directory unknown", s.DataDir() == "", hides)
	}

	// Only the process shows what another file sets.
	s := setupWith(unit+". /etc/kv.env; exec etcd", serverIn("etcd", "0", "--data-dir=/srv"))
	expect.Contains(t, fmt.Sprint(s.CheckEditable()), "hides etcd's data directory")
	expect.Equal(t, "data directory", s.Value("data-dir"), "/srv")

	// A unit that starts etcd itself describes the next start.
	s = setupWith(unitFile("etcd", "ExecStart=/bin/etcd --data-dir=/d"), serverIn("etcd", "0", "--data-dir=/srv"))
	expect.NoError(t, s.CheckEditable())
}

func TestAnInstallersEtcdIsNotListedAsAUnit(t *testing.T) {
	for unit, dataDir := range map[string]string{
		"k3s":           "/var/lib/rancher/k3s/server/db/etcd",
		"rke2-server":   "/var/lib/rancher/rke2/server/db/etcd",
		"k0scontroller": "/var/lib/k0s/etcd",
	} {
		host := filesOf(unitFile(unit, "ExecStart=/opt/start server") + unitFile("k3s-etcd", "ExecStart=/bin/etcd --data-dir=/second") +
			"-- " + dataDir[1:] + "/member/snap/db --\n")
		servers := func() []server { return []server{serverIn(unit, "0", "--data-dir="+dataDir)} }

		var names []string
		for _, s := range allOf(host, servers) {
			names = append(names, s.Name)
		}

		expect.Equal(t, "units beside "+unit, names, []string{"k3s-etcd"})
	}
}
