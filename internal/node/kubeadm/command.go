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

// This file has every command line of kubeadm that etcdha runs. kubeadm refuses to choose among several container runtimes, so a
// line either names the socket, or takes a configuration with a [Registration], or is for a phase that needs no runtime.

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

// Registration returns the nodeRegistration of a configuration. socket is a path from [cri.Choose], or "". The data directory of etcd
// may have data, or data that were set aside.
func Registration(name, socket, dataDir string, ignoredChecks ...string) map[string]any {
	ignored := append([]string{"DirAvailable-" + strings.ReplaceAll(dataDir, "/", "-")}, ignoredChecks...)
	r := map[string]any{"name": name, "ignorePreflightErrors": ignored}
	if socket != "" {
		r["criSocket"] = "unix://" + socket
	}
	return r
}

// InitPhase returns the line that runs a phase of kubeadm init.
func InitPhase(config string, phase ...string) []string {
	return slices.Concat([]string{program, "init", "phase"}, phase, []string{"--config=" + config})
}

// Join returns the line that joins a host to the cluster. With a phase, it runs only that one.
func Join(config, phase string) []string {
	if phase == "" {
		return []string{program, "join", "--config=" + config}
	}
	return []string{program, "join", "phase", phase, "--config=" + config}
}

// CreateToken returns the line that prints a command for joining, which is valid for an hour.
func CreateToken(kubeconfig string) []string {
	return []string{program, "token", "create", "--kubeconfig=" + kubeconfig, "--ttl=1h", "--print-join-command"}
}

// Reset returns the line that resets a host, without the phase that would remove its member and delete the data that were set aside.
func Reset(root fs.FS) []string {
	line := []string{program, "reset", "--force", "--skip-phases=remove-etcd-member"}
	if socket := cri.Socket(root); socket != "" {
		line = append(line, "--cri-socket=unix://"+socket)
	}
	return line
}

// RenewAll returns the line that renews all certificates. dir is "" for the default: without the API, kubeadm knows no other.
func RenewAll(dir string) []string {
	if dir == "" {
		return []string{program, "certs", "renew", "all"}
	}
	return append(RenewAll(""), "--cert-dir="+dir)
}
