package apiserver

import (
	"fmt"
	"path"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/listen"
)

// stateRoot is the directory under which systemd creates a unit's StateDirectory=.
const stateRoot = "/var/lib/"

// Unit renders the agent as a systemd unit. The agent can write only to the copies directory and to the directory of
// the apiserver's file. It can ask systemd to restart the apiserver.
func (a *Agent) Unit() ([]byte, error) {
	if err := a.check(); err != nil {
		return nil, err
	}
	if !path.IsAbs(a.Binary) {
		return nil, fail.Usagef("a systemd unit needs the absolute path of etcdha, got %q", a.Binary)
	}
	for _, text := range append(a.command(a.Binary), a.Copies) {
		if strings.ContainsAny(text, "\n\r\x00") {
			return nil, fail.Usagef("%q contains a line break or a NUL byte, which is not allowed in a systemd unit", text)
		}
	}

	var command []string
	for _, word := range a.command(a.Binary) {
		command = append(command, strings.ReplaceAll(unitWord(word), "$", "$$"))
	}

	writable := []string{unitWord(path.Dir(a.target()))}
	state, ok := strings.CutPrefix(path.Clean(a.Copies), stateRoot)
	createCopies := "StateDirectory=" + unitWord(state) + "\nStateDirectoryMode=0700"
	if !ok {
		// ReadWritePaths= needs a directory that exists when the agent starts.
		createCopies = "ExecStartPre=+/bin/mkdir -p -m 0700 " + strings.ReplaceAll(unitWord(a.Copies), "$", "$$")
		writable = append(writable, unitWord("-"+path.Clean(a.Copies)))
	}
	if socket, ok := strings.CutPrefix(a.Listen, listen.UnixScheme); ok {
		writable = append(writable, unitWord(path.Dir(socket)))
	}

	return fmt.Appendf(nil, unitText, strings.Join(command, " "), createCopies, int(a.stopGrace().Seconds()),
		strings.Join(writable, " "), a.unitCapabilities()), nil
}

// unitText is the format string for the agent's unit. Its arguments are the command, the setting that creates the
// copies directory, the stop timeout in seconds, the writable directories and the capabilities.
//
// The unit omits ProtectProc=, because the agent inspects other processes. The unit makes /run read-only, but the agent
// can still talk to systemd through the socket there.
const unitText = `# Keeps the etcd servers of the kube-apiserver on this host in step with the members of etcd.
[Unit]
Description=etcdha agent for the etcd servers of kube-apiserver
Wants=network-online.target
After=network-online.target

[Service]
ExecStart=%s
%s
Restart=always
RestartSec=10
TimeoutStopSec=%d
UMask=0077

ProtectSystem=strict
ReadWritePaths=%s
ProtectHome=read-only
PrivateTmp=yes
PrivateDevices=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes

CapabilityBoundingSet=%s
NoNewPrivileges=yes
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
LockPersonality=yes
MemoryDenyWriteExecute=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service

[Install]
WantedBy=multi-user.target
`

func (a *Agent) unitCapabilities() string {
	var names []string
	for _, name := range a.capabilities() {
		names = append(names, "CAP_"+name)
	}
	return strings.Join(names, " ")
}

// unitWord quotes a word for a unit file if necessary, and escapes % specifiers. See "Quoting" in systemd.syntax(7).
func unitWord(s string) string {
	if strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:/.,-_=@+") == "" && s != "" {
		return s
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, `%`, `%%`).Replace(s) + `"`
}
