package apiserver

import (
	"cmp"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// Agent describes how to install the command "etcdha apiserver follow" as a service on a host.
type Agent struct {
	FS   fs.FS             // the host's root file system
	File *etcdservers.File // the file that the agent keeps up to date

	// Follow is the value of the agent's --file flag. It may name a unit whose server list is in another file.
	Follow string

	// Image is etcdha's container image, required for a static pod. Binary is the path of the etcdha executable,
	// required for a systemd unit.
	Image, Binary string

	Listen     string        // address for health checks and metrics, or empty; see [Follower.Listen]
	Copies     string        // directory for saved copies of the edited file
	Kubeconfig string        // optional path of a kubeconfig
	Timeout    time.Duration // see [Site.Timeout]; default: DefaultTimeout
	Args       []string      // additional flags for "apiserver follow"
}

// stopGrace returns how long an agent may take to stop. A stopping agent may have to restore the old file, restart the
// apiserver and wait for readiness. If the agent is killed instead, it does this work at its next start.
func (a *Agent) stopGrace() time.Duration {
	timeout := cmp.Or(a.Timeout, DefaultTimeout)
	return writeTime + timeout + (timeout + restartGrace)
}

// check returns an error if the agent's file is a kubeadm configuration, which does not start an apiserver.
func (a *Agent) check() error {
	if a.File.Form == etcdservers.KubeadmConfig {
		return fail.WithHint(fail.Usagef("%s is a kubeadm configuration, not a file that starts an apiserver", a.File.Path),
			"pass the apiserver's manifest or systemd unit with --file")
	}
	return nil
}

// command returns the command line of the agent, with the given name as the program.
func (a *Agent) command(name string) []string {
	line := []string{name, "apiserver", "follow", "--file=" + a.Follow, "--copies=" + a.Copies, "--listen=" + a.Listen}
	if a.Timeout != 0 {
		line = append(line, "--wait="+a.Timeout.String())
	}
	if a.Kubeconfig != "" {
		line = append(line, "--kubeconfig="+a.Kubeconfig)
	}
	return append(line, a.Args...)
}

// maxLinks is the maximum number of symbolic links to follow, as in the Linux kernel. It guards against link loops.
const maxLinks = 40

// target returns the path of the file that the agent writes, with symbolic links resolved.
func (a *Agent) target() string {
	name := a.File.Path
	for range maxLinks {
		to, err := fs.ReadLink(a.FS, strings.TrimPrefix(name, "/"))
		if err != nil {
			return name // not a link
		}

		if !path.IsAbs(to) {
			to = path.Join(path.Dir(name), to)
		}
		name = path.Clean(to)
	}
	return name
}

// pkiFlags lists the apiserver flags whose certificates and keys the agent reads. The agent needs these files to
// connect to etcd and to the apiservers, and to serve HTTPS.
var pkiFlags = []string{
	"--etcd-cafile", "--etcd-certfile", "--etcd-keyfile",
	"--tls-cert-file", "--tls-private-key-file", "--client-ca-file",
	"--kubelet-certificate-authority", "--kubelet-client-certificate", "--kubelet-client-key",
}

// credentials returns the host paths of the certificates and keys named by [pkiFlags].
func (a *Agent) credentials() []string {
	var names []string
	for _, flag := range pkiFlags {
		if name, ok := a.File.Value(flag); ok && path.IsAbs(name) {
			names = append(names, path.Clean(a.File.HostPath(name)))
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// directories returns the parent directories of the given files. It omits duplicates and nested directories.
func directories(names []string) []string {
	var dirs []string
	for _, name := range names {
		dirs = append(dirs, path.Dir(name))
	}
	slices.Sort(dirs)

	var outer []string
	for _, dir := range dirs {
		if !slices.ContainsFunc(outer, func(o string) bool { return dir == o || strings.HasPrefix(dir, o+"/") }) {
			outer = append(outer, dir)
		}
	}
	return outer
}

// capabilities returns the Linux capabilities that the agent needs. The result is nil if root owns all files that the
// agent uses. Otherwise the agent needs capabilities to write the new file and to set its owner and mode. Reading
// command lines in /proc requires no capability.
func (a *Agent) capabilities() []string {
	names := append(a.credentials(), a.target(), path.Dir(a.target()))
	if a.Kubeconfig != "" {
		names = append(names, a.Kubeconfig)
	}

	for _, name := range names {
		info, err := fs.Stat(a.FS, strings.TrimPrefix(name, "/"))
		if err != nil {
			continue // the file may not exist until the apiserver starts
		}
		if owner, ok := info.Sys().(*syscall.Stat_t); ok && (owner.Uid != 0 || owner.Gid != 0) {
			return []string{"CHOWN", "DAC_OVERRIDE", "FOWNER"}
		}
	}
	return nil
}
