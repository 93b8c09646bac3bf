package remote

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

// withSSHConfig makes ssh read only the given configuration.
func withSSHConfig(t *testing.T, config string) {
	need.Programs(t, "ssh")
	ssh, err := exec.LookPath("ssh")
	expect.NoError(t, err)

	dir := t.TempDir()
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "config"), []byte(config), 0o600))
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "ssh"), fmt.Appendf(nil, "#!/bin/sh\nexec %s -F %s/config \"$@\"\n", ssh, dir), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("SUDO_UID", "")
}

// greeter returns the port of a server that only greets as sshd does.
func greeter(t *testing.T) int {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write([]byte("SSH-2.0-test\r\n"))
			_ = conn.Close()
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}

func TestAHostIsUpIfItsServerAnswersWhereSSHConnects(t *testing.T) {
	withSSHConfig(t, fmt.Sprintf("Host up\nHostName 127.0.0.1\nPort %d\nHost off\nProxyCommand false\n", greeter(t)))

	expect.Equal(t, "a host with another address and port", HasSSHD(t.Context(), Destination{Host: "up"}), true)
	expect.Equal(t, "a host that a proxy does not reach", HasSSHD(t.Context(), Destination{Host: "off"}), false)
}

func TestAFailedLoginNamesAChangedHostKey(t *testing.T) {
	withSSHConfig(t, "ProxyCommand false\n")

	_, err := Dial(t.Context(), Destination{Host: "cp2"}, Program{})
	expect.Contains(t, fail.Hint(err), "ssh -- cp2 true", "known_hosts", "ssh-keygen -R")
	expect.Equal(t, "is ErrNoSession", errors.Is(err, ErrNoSession), true)
}
