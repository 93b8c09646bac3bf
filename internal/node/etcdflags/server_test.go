package etcdflags_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestSettingsOfAnInstallerAreMerged(t *testing.T) {
	k3s := unit("k3s", "EnvironmentFile=-/env\nExecStart=/bin/k3s server '--kube-apiserver-arg' 'unit=1'") + "-- env --\nK3S_CONFIG_FILE=/c\n"
	k0s := unit("k0scontroller", "WorkingDirectory=/w\nExecStart=/bin/k0s controller -c k.yaml")
	for _, c := range []struct {
		files, configs, flags string
		unknown               bool
	}{
		{k3s + "-- c --\nkube-apiserver-arg: ['--a=1,2', b=3]", "/c", "--a=1,2 --b=3 --unit=1", false},
		{k3s + "-- c --\nkube-apiserver-arg: a=1\n-- c.d/1.yml --\nkube-apiserver-arg+: b=2", "/c /c.d/1.yml", "--a=1 --b=2 --unit=1", false},
		{k3s + "-- c --\nkube-apiserver-arg: a=1\n-- c.d/1.yml --\nkube-apiserver-arg: b=2", "/c /c.d/1.yml", "--b=2 --unit=1", false},
		{k3s + "-- c.d/1.YAML --\n-- c.d/2.yaml.bak --\nkube-apiserver-arg: b=2", "/c.d/1.YAML", "--unit=1", false},
		{k3s + "-- c --\n[", "/c", "--unit=1", true},
		{k0s + "-- w/k.yaml --\nspec: {api: {extraArgs: {a: 10000000}, rawArgs: [--b, c]}}", "/w/k.yaml", "--a=10000000 --b c", false},
		{k0s, "", "", true},
	} {
		for _, lineEnd := range []string{"\n", "\r\n"} {
			s := etcdflags.OfHost(hostWith(t, c.files, lineEnd)).Installer.Server
			what := fmt.Sprintf("%s\nwith %q: ", c.files, lineEnd)
			expect.Equal(t, what+"configuration files", strings.Join(s.Configs, " "), c.configs)
			expect.Equal(t, what+"apiserver flags", strings.Join(s.APIServerFlags(), " "), c.flags)
			expect.Equal(t, what+fmt.Sprintf("unknown (%v)", s.Unknown), s.Unknown != nil, c.unknown)
		}
	}
}
