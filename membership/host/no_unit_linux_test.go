package host

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// startIdle starts a process with some variables and arguments, and returns its id when it runs.
func startIdle(t *testing.T, dir string, environment []string, args ...string) int {
	cmd := exec.Command("sh", append([]string{"-c", "echo; read line", "etcd"}, args...)...)
	cmd.Dir, cmd.Env = dir, environment
	input, err := cmd.StdinPipe()
	expect.NoError(t, err)
	output, err := cmd.StdoutPipe()
	expect.NoError(t, err)

	expect.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = input.Close()
		_ = cmd.Wait()
	})
	_, err = output.Read(make([]byte, 1))
	expect.NoError(t, err)
	return cmd.Process.Pid
}

func TestThePrintedUnitHasTheSettingsOfTheProcess(t *testing.T) {
	const odd = `a b'"$c%d\`
	root, dir := t.TempDir(), t.TempDir()
	environment := []string{"ETCD_NAME=m1", "ETCD_ROOT_PASSWORD=hunter2", "ETCD_FORCE_NEW_CLUSTER=true", "OTHER=hunter2"}
	p, err := readEtcdProcess(startIdle(t, dir, environment,
		"--cors", odd, "--auto-tls", "--discovery-password=hunter2", "--initial-cluster-token", "hunter2", "--force-new-cluster"))
	expect.NoError(t, err)
	p.program, p.args = "/bin/etcd", p.args[3:]

	expect.NoError(t, os.MkdirAll(filepath.Dir(root+UnitFile), 0o700))
	script := p.writeUnitScript(root+UnitFile, "/env")
	if strings.Contains(script, "hunter2") {
		t.Errorf("a secret is printed:\n%s", script)
	}
	expect.NoError(t, exec.Command("sh", "-c", strings.Replace(script, ">/env", ">"+root+"/env", 1)).Run())

	setup := etcdflags.OfHost(root)
	want := map[string]string{"name": "m1", "root-password": "hunter2", "cors": odd, "auto-tls": "true"}
	if !maps.Equal(etcdflags.Map(setup.Flags), want) || setup.DataDir() != dir+"/m1.etcd" {
		t.Errorf("flags %q and data in %q after:\n%s", setup.Flags, setup.DataDir(), script)
	}

	info, err := os.Stat(root + "/env")
	expect.NoError(t, err)
	expect.Contains(t, info.Mode().String(), "-rw-------")
}

func TestARelativeConfigurationOfAProcessIsRead(t *testing.T) {
	dir := t.TempDir()
	expect.NoError(t, os.WriteFile(dir+"/etcd.yaml", []byte("name: m1\n"), 0o600))

	expect.Contains(t, etcdflags.OfProcess(startIdle(t, dir, nil, "--config-file=etcd.yaml")), "--name=m1")
}
