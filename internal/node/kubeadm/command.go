package kubeadm

import (
	"context"
	"fmt"
	"io/fs"
	"os/exec"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/cri"
)

// This file builds every kubeadm command that etcdha runs. kubeadm refuses to choose among several container runtimes.
// Each command that needs a runtime must therefore name the socket, either in a flag or through a [Registration].

const program = "kubeadm"

// IsInstalled reports whether this host has kubeadm.
func IsInstalled() bool {
	_, err := exec.LookPath(program)
	return err == nil
}

// Version returns the version of the installed kubeadm, such as v1.33.4.
func Version(ctx context.Context) (string, error) {
	printed, err := exec.CommandContext(ctx, program, "version", "-o", "short").Output()
	if err != nil {
		return "", fmt.Errorf("kubeadm version: %w", err)
	}
	return strings.TrimSpace(string(printed)), nil
}

// Registration returns the nodeRegistration section of a kubeadm configuration. The socket is a path from [cri.Choose], or "".
//
// The section disables kubeadm's preflight check that dataDir is empty. That directory may hold etcd's current data, or old
// data that etcdha has set aside.
func Registration(name, socket, dataDir string, ignoredChecks ...string) map[string]any {
	ignored := append([]string{"DirAvailable-" + strings.ReplaceAll(dataDir, "/", "-")}, ignoredChecks...)
	r := map[string]any{"name": name, "ignorePreflightErrors": ignored}
	if socket != "" {
		r["criSocket"] = "unix://" + socket
	}
	return r
}

// InitPhase returns the command that runs a phase of "kubeadm init".
func InitPhase(config string, phase ...string) []string {
	return slices.Concat([]string{program, "init", "phase"}, phase, []string{"--config=" + config})
}

// Join returns the command that joins a host to the cluster. If phase is not empty, the command runs only that phase.
func Join(config, phase string) []string {
	if phase == "" {
		return []string{program, "join", "--config=" + config}
	}
	return []string{program, "join", "phase", phase, "--config=" + config}
}

// CreateToken returns the command that creates a token and prints a matching "kubeadm join" command. The token is valid
// for an hour.
func CreateToken(kubeconfig string) []string {
	return []string{program, "token", "create", "--kubeconfig=" + kubeconfig, "--ttl=1h", "--print-join-command"}
}

// Reset returns the "kubeadm reset" command for a host. The command skips the phase remove-etcd-member. That phase would
// not only remove the member, but also delete old etcd data that was renamed to keep it.
func Reset(root fs.FS) []string {
	command := []string{program, "reset", "--force", "--skip-phases=remove-etcd-member"}
	if socket := cri.Socket(root); socket != "" {
		command = append(command, "--cri-socket=unix://"+socket)
	}
	return command
}

// RenewAll returns the command that renews all certificates in dir. An empty dir selects kubeadm's default directory. If
// the cluster uses a custom directory, the caller must pass it: kubeadm cannot look up that directory while the
// Kubernetes API is down.
func RenewAll(dir string) []string {
	if dir == "" {
		return []string{program, "certs", "renew", "all"}
	}
	return append(RenewAll(""), "--cert-dir="+dir)
}
