package mountpoint

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

// The process has its own mounts, like a container: a volume at another path, and a directory that only it sees.
func TestOutsideFindsTheVolumeOfAProcess(t *testing.T) {
	need.UserNamespaces(t, "test")
	volume, inside, private, shared := t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()
	expect.NoError(t, os.WriteFile(filepath.Join(volume, "db"), nil, 0o600))

	const script = `mount --bind "$0" "$1" && mount -t tmpfs tmpfs "$2" && echo ready && exec cat`
	cmd := exec.Command("unshare", "--map-root-user", "--mount", "sh", "-c", script, volume, inside, private)
	stdin, err := cmd.StdinPipe()
	expect.NoError(t, err)
	stdout, err := cmd.StdoutPipe()
	expect.NoError(t, err)
	expect.NoError(t, cmd.Start())
	t.Cleanup(func() {
		expect.NoError(t, stdin.Close())
		expect.NoError(t, cmd.Wait())
	})
	_, err = bufio.NewReader(stdout).ReadString('\n')
	expect.NoError(t, err)

	for name, want := range map[string]string{
		inside:              volume,
		inside + "/db":      volume + "/db",
		inside + "/missing": "",
		private:             "",
		shared:              shared,
	} {
		if got := Outside(cmd.Process.Pid, name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
