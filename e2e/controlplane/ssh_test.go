//go:build linux

package controlplane

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// sshDir has the keys of a host, and those of the people who log in.
const sshDir = "/etc/kubernetes/ssh"

// listen starts a real sshd on each host, where root logs in with a key. The same key is on each host: any of them can be typed on. Programs are where
// they are on a host of kubeadm, and etcdha only on the hosts in has.
func (s *site) listen(t *testing.T, has ...*host) {
	t.Helper()
	check(t, os.MkdirAll("/run/sshd", 0o755)) // sshd refuses to start without it
	key := filepath.Join(t.TempDir(), "key")
	_, err := output("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
	check(t, err)
	private, err := os.ReadFile(key)
	check(t, err)
	public, err := os.ReadFile(key + ".pub")
	check(t, err)
	for _, h := range s.hosts() {
		h.write(sshDir+"/key", string(private))
		h.write(sshDir+"/authorized_keys", string(public))
		h.write("/etc/ssh/ssh_config.d/lab.conf", fmt.Sprintf("IdentityFile %s/key\nUserKnownHostsFile %[1]s/known_hosts\nStrictHostKeyChecking accept-new\n", sshDir))
		path := []string{programs(), "/usr/sbin", "/usr/bin", "/sbin", "/bin"}
		for _, other := range has {
			if other == h {
				path = append([]string{bin}, path...)
			}
		}
		h.write(sshDir+"/config", fmt.Sprintf("HostKey %s/key\nAuthorizedKeysFile %[1]s/authorized_keys\nStrictModes no\nUsePAM no\nPidFile none\nSetEnv PATH=%s\n", sshDir, strings.Join(path, ":")))
		h.start("/usr/sbin/sshd", "-D", "-e", "-f", sshDir+"/config")
	}
}

// programs is where a host has those of Kubernetes, and its systemctl.
func programs() string { return systemdDir + ":" + tool("kubernetes") }
