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

// Agent describes an agent to install on a host.
type Agent struct {
	FS   fs.FS             // the root of the host
	File *etcdservers.File // the file that the agent keeps up to date
	// Follow is the path that the agent gets as --file. It may be a unit whose list is in
	// another file.
	Follow string
	// Image is the container image of etcdha, which a pod needs. Binary is the path of the
	// program, which a unit needs.
	Image, Binary string
	Listen        string        // see [Follower.Listen]; "" for none
	Copies        string        // the directory for copies
	Kubeconfig    string        // "" for none
	Timeout       time.Duration // see [Site]; default: DefaultTimeout
	Args          []string      // more flags of "apiserver follow"
}

// stopGrace is how long an agent may take to stop. It may have to restore the old file,
// restart the apiserver and wait until that is ready. A killed agent does this when it
// starts again.
func (a *Agent) stopGrace() time.Duration {
	timeout := cmp.Or(a.Timeout, DefaultTimeout)
	return writeTime + timeout + (timeout + lastGrace)
}

// check refuses a file that does not run an apiserver.
func (a *Agent) check() error {
	if a.File.Form == etcdservers.KubeadmConfig {
		return fail.WithHint(fail.Usagef("%s is a kubeadm configuration, not a file that starts an apiserver", a.File.Path),
			"pass the apiserver's manifest or systemd unit with --file")
	}
	return nil
}

// command returns the command line of the agent, starting with name.
func (a *Agent) command(name string) []string {
	line := []string{name, "apiserver", "follow", "--file=" + a.Follow, "--copies=" + a.Copies, "--listen=" + a.Listen}
	if a.Timeout != 0 {
		line = append(line, "--timeout="+a.Timeout.String()) // an older image knows only this name of --wait
	}
	if a.Kubeconfig != "" {
		line = append(line, "--kubeconfig="+a.Kubeconfig)
	}
	return append(line, a.Args...)
}

// maxLinks ends a loop of links, as in the kernel.
const maxLinks = 40

// target returns the path of the file that is written, after all links.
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

// pkiFlags name the certificates and keys that an agent reads. It uses them to connect to
// etcd and to the apiservers, and to serve HTTPS.
var pkiFlags = []string{
	"--etcd-cafile", "--etcd-certfile", "--etcd-keyfile",
	"--tls-cert-file", "--tls-private-key-file", "--client-ca-file",
	"--kubelet-certificate-authority", "--kubelet-client-certificate", "--kubelet-client-key",
}

// credentials returns the paths of those files on the host.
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

// directories returns the directories of files, without those inside another one.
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

// capabilities returns the capabilities that root needs if files belong to other users: to
// write there, and to set owner and mode of the new file. Reading command lines in /proc
// needs none.
func (a *Agent) capabilities() []string {
	names := append(a.credentials(), a.target(), path.Dir(a.target()))
	if a.Kubeconfig != "" {
		names = append(names, a.Kubeconfig)
	}
	for _, name := range names {
		info, err := fs.Stat(a.FS, strings.TrimPrefix(name, "/"))
		if err != nil {
			continue // it may appear together with the apiserver
		}
		if owner, ok := info.Sys().(*syscall.Stat_t); ok && (owner.Uid != 0 || owner.Gid != 0) {
			return []string{"CHOWN", "DAC_OVERRIDE", "FOWNER"}
		}
	}
	return nil
}
