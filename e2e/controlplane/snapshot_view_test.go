//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// A db file is copied where etcdha and etcd see different files: from a pod, from the host of a container,
// and with the permissions of the drop-in for the systemd service.
func TestCopiesInEveryView(t *testing.T) {
	c, err := throwaway.New(throwaway.Options{
		Parent:  t.TempDir(),
		Members: 1,
		Command: []string{tool("etcd37/etcd")},
		Token:   "views",
		Quota:   1 << 30,
		Now:     time.Now,
	})
	expect.NoError(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	expect.NoError(t, c.Start(ctx))
	config, data := c.Config(), c.Members[0].DataDir
	client, err := config.Dial(config.Endpoints[0])
	expect.NoError(t, err)
	defer client.Close()
	for i := range 20 {
		_, err := client.Put(ctx, fmt.Sprintf("/registry/configmaps/default/%d", i), strings.Repeat("k8s", 1<<20/3))
		expect.NoError(t, err)
	}

	// The user of the service can read its credentials and write its own directory, as with LoadCredential= and StateDirectory=.
	service := filepath.Join(os.TempDir(), "etcdha-service-"+filepath.Base(c.Dir))
	expect.NoError(t, os.Mkdir(service, 0o777))
	t.Cleanup(func() { expect.NoError(t, os.RemoveAll(service)) })
	expect.NoError(t, os.Chmod(service, 0o777)) // despite the umask
	for from, to := range map[string]string{
		config.CACert:  "ca.crt",
		config.Cert:    "client.crt",
		config.Key:     "client.key",
		tool("etcdha"): "etcdha",
	} {
		content, err := os.ReadFile(from)
		expect.NoError(t, err)
		expect.NoError(t, os.WriteFile(filepath.Join(service, to), content, 0o755))
	}
	save := fmt.Sprintf("exec %[1]s/etcdha snapshot save %[1]s/snapshot.db --endpoints=%[2]s "+
		"--cacert=%[1]s/ca.crt --cert=%[1]s/client.crt --key=%[1]s/client.key ",
		service, config.Endpoints[0])
	const asService = "exec setpriv --reuid=65532 --regid=65532 --clear-groups --bounding-set=-all,+dac_read_search "
	hidden := "mount -t tmpfs none " + data + "; "
	pod := "mkdir -p /mnt/etcd; mount --bind " + data + " /mnt/etcd; mount -o remount,bind,ro /mnt/etcd; " + hidden

	for _, view := range []struct{ name, options, script, log string }{
		{
			"a pod that mounts the data directory",
			"--mount --pid --fork --mount-proc",
			"mount -t tmpfs none /mnt; " + pod + save + "--from=host --data-dir=/mnt/etcd",
			"copying the db file",
		},
		{"a pod that does not", "--mount --pid --fork --mount-proc", hidden + save + "--log-level=debug", "msg=streaming"},
		{"the host of a container", "--mount", hidden + save + "--from=host", "copying the db file"},
		{
			"the service", "--mount", asService + "--inh-caps=-all " + strings.TrimPrefix(save, "exec ") + "--data-dir=" + data, "permission denied",
		},
		{"the service with its drop-in", "--mount", asService + "--inh-caps=-all,+dac_read_search --ambient-caps=+dac_read_search " +
			strings.TrimPrefix(save, "exec ") + "--from=host --data-dir=" + data, "copying the db file"},
	} {
		t.Run(view.name, func(t *testing.T) {
			args := append(strings.Fields(view.options), "sh", "-ec", view.script)
			if out, err := output("unshare", args...); err != nil || !strings.Contains(out, view.log) {
				t.Errorf("want %q: %v\n%s", view.log, err, out)
			}
			expect.NoError(t, os.Remove(filepath.Join(service, "snapshot.db")))
		})
	}
}
