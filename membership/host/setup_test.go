package host

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A directory that only systemd can find seems to be empty, as if the member had lost its data.
func TestJoinRefusesDirectoriesThatOnlySystemdResolves(t *testing.T) {
	for dir, refused := range map[string]bool{
		"":                 false,
		"/var/lib/etcd":    false,
		"m1.etcd":          true,
		"${ETCD_DATA_DIR}": true,
		"/var/lib/%p":      true,
		"/data/$(NAME)":    true,
	} {
		if err := CheckDir("data-dir", dir); errors.Is(err, fail.ErrUsage) != refused {
			t.Errorf("%q: %v", dir, err)
		}
	}
}

// hostWithUnits returns the etcds of a host with these units and their commands. SCRIPT stands for a script that starts etcd.
func hostWithUnits(t *testing.T, units map[string]string) (main *etcdflags.Setup, all []*etcdflags.Setup) {
	t.Helper()
	root := t.TempDir()
	expect.NoError(t, os.MkdirAll(root+UnitDir+"/multi-user.target.wants", 0o700))
	expect.NoError(t, os.WriteFile(root+UnitDir+"/multi-user.target.wants/etcd.service", nil, 0o600))
	expect.NoError(t, os.WriteFile(root+"/start", []byte("#!/bin/sh\nexec etcd \"$@\"\n"), 0o600))
	for name, command := range units {
		text := "[Service]\nExecStart=" + strings.Replace(command, "SCRIPT", "/start", 1) + "\n"
		expect.NoError(t, os.WriteFile(root+UnitDir+"/"+name+".service", []byte(text), 0o600))
	}
	return etcdflags.OfHost(root), etcdflags.All(root)
}

func TestAStoppedScriptIsNotAssumedToHaveTheUsualPort(t *testing.T) {
	for _, command := range []string{"/bin/etcd --name=m1", "SCRIPT --name=m1"} {
		main, all := hostWithUnits(t, map[string]string{"etcd": command, "etcd-dev": "SCRIPT"})
		expect.Equal(t, "units", len(all), 2)

		got, err := selectSetup(main, all, []string{"http://10.0.0.1:2379"})
		expect.NoError(t, err)
		expect.Equal(t, command, got.Name, "etcd")
	}
}

func TestTheEndpointsOfASecondEtcdAreNotTheMainEtcd(t *testing.T) {
	const usual, second = "/bin/etcd --name=m1", "SCRIPT --data-dir=/dcs --listen-client-urls=http://127.0.0.1:2479"
	for name, c := range map[string]struct {
		units      map[string]string
		port, hint string
	}{
		"the main etcd":          {map[string]string{"etcd": usual, "etcd-dcs": second}, "2379", ""},
		"a mapped port":          {map[string]string{"etcd": usual + " --advertise-client-urls=http://h1:2479"}, "2479", ""},
		"the main etcd's script": {map[string]string{"etcd": "SCRIPT --name=m1"}, "2479", ""},
		"an unknown unit":        {map[string]string{"etcd": usual, "dcs": second}, "2479", "--data-dir DIR"},
		"the only etcd":          {map[string]string{"etcd-dcs": second}, "2479", ""},
		"a second etcd":          {map[string]string{"etcd": usual, "etcd-dcs": second}, "2479", "--data-dir /dcs"},
		"a hidden port":          {map[string]string{"etcd": usual, "etcd-dcs": "SCRIPT"}, "2479", "--data-dir DIR"},
		"an etcd has no unit":    {map[string]string{"etcd-dcs": second}, "2379", "--data-dir DIR"},
	} {
		main, all := hostWithUnits(t, c.units)
		err := checkIsMain(main, all, []string{"http://127.0.0.1:" + c.port})
		expect.Equal(t, name+": refused", errors.Is(err, fail.ErrUnsafe), c.hint != "")
		expect.Contains(t, fail.Hint(err), c.hint)
	}
}
