//go:build linux

package controlplane

import (
	"os"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

const systemdDir = "/etc/kubernetes/systemd"

// installSystemctl adds a systemctl that knows no unit, so that nothing on the host reaches the systemd of the machine.
func (h *host) installSystemctl() {
	h.t.Helper()
	h.write(systemdDir+"/systemctl", "#!/bin/sh\n[ \"$1\" = show ]\n")
	expect.NoError(h.t, os.Chmod(h.path(systemdDir+"/systemctl"), 0o755))
}
