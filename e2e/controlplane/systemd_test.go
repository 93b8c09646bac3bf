//go:build linux

package controlplane

import (
	"os"
	"strings"

	"github.com/etcdha/etcdha/internal/text"
)

const (
	unitFile   = "/etc/systemd/system/kube-apiserver.service"
	systemdDir = "/etc/kubernetes/systemd"
)

// systemd replaces the real one for the unit of an apiserver, which it runs again and again while the file wanted exists.
const systemd = `cd ` + systemdDir + `
while sleep 0.1; do
  [ -e wanted ] || continue
  eval "$(sed -n 's/^ExecStart=//p' ` + unitFile + `) &"
  echo $! > pid
  wait
  rm pid
done`

// systemctl knows what a runbook and etcdha do with that unit. A host without the unit has no other one either.
const systemctl = `#!/bin/sh -eu
cd ` + systemdDir + `
end() {
  old=$(cat pid 2>/dev/null) || return 0
  tries=0
  kill "$old" || true # it may just have ended by itself
  while [ "$(cat pid 2>/dev/null)" = "$old" ]; do
    sleep 0.1
    tries=$((tries + 1))
    [ $tries != 100 ] || kill -9 "$old" || true # an apiserver that waits for a lost etcd does not react to SIGTERM
  done
}
case "$*" in
"show -p FragmentPath --value kube-apiserver") echo ` + unitFile + ` ;;
"show kube-apiserver "*)
  [ -e ` + unitFile + ` ] || exit 0
  pid=$(cat pid 2>/dev/null) && state=active || { pid=0 state=inactive; }
  [ ! -e wanted ] || state=active
  printf 'LoadState=loaded\nActiveState=%s\nMainPID=%s\n' $state "$pid" ;;
daemon-reload | *" kubelet") ;;
"enable --now --no-block kube-apiserver") touch wanted ;;
"stop --no-block kube-apiserver") rm -f wanted; end ;;
"restart kube-apiserver.service") touch wanted; end ;;
*) echo "systemctl $*: not in this lab" >&2; exit 1 ;;
esac
`

// installSystemctl adds a systemctl to the host, so that nothing there reaches the systemd of the machine.
func (h *host) installSystemctl() {
	h.t.Helper()
	h.write(systemdDir+"/systemctl", systemctl)
	check(h.t, os.Chmod(h.path(systemdDir+"/systemctl"), 0o755))
}

// useSystemd lets systemd run the apiserver of a host, in place of kubelet.
func (s *site) useSystemd(h *host) {
	s.t.Helper()
	var line []string
	for _, arg := range h.apiservers()[0].Args {
		line = append(line, text.Quote(arg))
	}
	line[0] = tool("kubernetes/kube-apiserver")
	h.write(unitFile, "[Service]\nExecStart="+strings.Join(line, " ")+"\n")
	h.must("rm", manifest)
	h.must("sh", "-c", "while pgrep -x kube-apiserver; do sleep 0.1; done; mkdir -p "+systemdDir+"; touch "+systemdDir+"/wanted")
	h.start("sh", "-c", systemd)
	s.awaitReady(s.t, h)
}
