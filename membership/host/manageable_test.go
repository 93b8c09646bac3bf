package host

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestAReadOnlyPathMattersOnlyIfEtcdhaWritesThere(t *testing.T) {
	const packaged = "/usr/lib/systemd/system/etcd.service"
	for _, c := range []struct{ unit, rest, readOnly, refused string }{
		{UnitFile, "", "/usr", ""},
		{packaged, "", "/usr", ""},
		{UnitFile, "\nEnvironmentFile=/store/locale", "/store", ""},
		{packaged, "", "/etc", UnitDir},
		{UnitFile, "", UnitFile, UnitFile},
		{UnitFile, "\nEnvironmentFile=/store/env", "/store", "/store/env"},
		{UnitFile, " --config-file=/store/yaml", "/store", "/store/yaml"},
	} {
		root := t.TempDir()
		for name, text := range map[string]string{
			c.unit:          "[Service]\nExecStart=/bin/etcd" + c.rest,
			"/store/locale": "LANG=C",
			"/store/env":    "ETCD_NAME=m1",
			"/store/yaml":   "name: m1",
		} {
			expect.NoError(t, os.MkdirAll(filepath.Dir(root+name), 0o700))
			expect.NoError(t, os.WriteFile(root+name, []byte(text+"\n"), 0o600))
		}

		var want error
		if c.refused != "" {
			want = errReadOnly(c.refused)
		}
		got := whyUnmanageable(etcdflags.OfHost(root), func(name string) bool { return strings.HasPrefix(name, c.readOnly) })
		expect.Equal(t, fmt.Sprintf("%s with %q, if %s is read-only", c.unit, c.rest, c.readOnly), fmt.Sprint(got), fmt.Sprint(want))
	}
}

func TestTheFirstAdviceForAStoppedEtcdIsToStartIt(t *testing.T) {
	setup, _ := hostWithUnits(t, map[string]string{"etcd3": "SCRIPT"})
	first, _, _ := strings.Cut(fail.Hint(CheckManageable(setup)).Text, "\n")
	expect.Contains(t, first, "systemctl start etcd3")
}
