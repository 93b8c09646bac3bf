//go:build linux

package lab

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

const (
	programDir = "/opt/lab/bin"
	unitDir    = "/etc/systemd/system"
)

// machineFiles are the files of the machine that a node must not inherit.
var machineFiles = []string{
	unitDir + "/*", "/etc/fstab", "/etc/kubernetes", "/etc/etcdha", "/etc/cni", "/etc/containerd", "/etc/ssh/ssh_host_*",
	"/etc/profile.d/*", "/etc/environment", "/.dockerenv",
}

// maskedUnits would act on the machine's kernel, or only cost time.
var maskedUnits = []string{
	"systemd-sysctl.service", "systemd-binfmt.service", "proc-sys-fs-binfmt_misc.automount", "systemd-modules-load.service",
	"systemd-pstore.service", "systemd-random-seed.service", "systemd-remount-fs.service", "systemd-udevd.service",
	"systemd-udev-trigger.service", "modprobe@.service", "dev-hugepages.mount", "sys-kernel-debug.mount", "sys-kernel-tracing.mount",
	"sys-kernel-config.mount", "sys-fs-fuse-connections.mount", "getty.target", "timers.target",
	"systemd-logind.service", "ldconfig.service", "systemd-journal-catalog-update.service",
}

// maskedGenerators would run at each daemon-reload, and have nothing to do on a node.
var maskedGenerators = []string{
	"cryptsetup", "debug", "getty", "gpt-auto", "hibernate-resume", "integritysetup", "rc-local", "run", "system-update", "sysv",
	"veritysetup",
}

// A system is a new Debian with what the packages of containerd, kubelet and kubeadm install. The templates in files/root use
// its fields.
type system struct {
	Host      host
	Hosts     []host
	MachineID string
	Version   Version
	Pause     string
	FrugalGo  string

	// Each lab has one SSH key, which is both root's key and the host key of every node. So root can log in to any node, even a new one.
	PublicKey  string
	privateKey []byte
}

func (b boot) newSystem(h host) (system, error) {
	v, err := FindVersion(b.version)
	if err != nil {
		return system{}, err
	}
	id := make([]byte, 16)
	_, _ = rand.Read(id) // it never fails
	private, err := os.ReadFile(filepath.Join(b.dir, "key"))
	if err != nil {
		return system{}, err
	}
	public, err := os.ReadFile(filepath.Join(b.dir, "key.pub"))
	return system{
		Host: h, Hosts: hosts(), MachineID: hex.EncodeToString(id), Version: v, Pause: b.pause, FrugalGo: strings.Join(FrugalGo, " "),
		PublicKey: strings.TrimSpace(string(public)), privateKey: private,
	}, err
}

// install changes the root file system, which must be the node's.
func (s system) install() error {
	var errs []error
	for _, pattern := range machineFiles {
		names, _ := filepath.Glob(pattern) // the patterns are valid
		for _, name := range names {
			errs = append(errs, os.RemoveAll(name))
		}
	}

	errs = append(errs,
		mkdirs("/var/lib", "/var/log/journal", "/var/tmp", "/var/cache", "/var/backups", "/etc/kubernetes"),
		os.Chmod("/root", 0o700),
		writeFile("/root/.ssh/id_ed25519", s.privateKey, 0o600),
		writeFile("/root/.ssh/authorized_keys", []byte(s.PublicKey+"\n"), 0o600),
		writeFile("/etc/ssh/ssh_host_ed25519_key", s.privateKey, 0o600),
		writeFile("/root/.bashrc", []byte("[[ $- != *i* ]] || export TERM=xterm\n"), 0o644), // for a person's shell
		fs.WalkDir(files, "files/root", s.installFile),
	)

	for name, target := range s.symlinks() {
		errs = append(errs, os.RemoveAll(name), mkdirs(filepath.Dir(name)), os.Symlink(target, name))
	}
	return errors.Join(errs...)
}

func (s system) installFile(name string, entry fs.DirEntry, err error) error {
	if err != nil || entry.IsDir() {
		return err
	}
	text, err := render(name, s)
	if err != nil || len(text) == 0 { // an empty file is for other versions
		return err
	}
	name = strings.TrimPrefix(name, "files/root")
	return errors.Join(os.RemoveAll(name), writeFile(name, text, 0o644)) // the machine's file may be a link
}

// symlinks returns the target of each link.
func (s system) symlinks() map[string]string {
	const wants = unitDir + "/multi-user.target.wants/"
	links := map[string]string{
		"/var/run":                   "/run",
		wants + "kubelet.service":    unitDir + "/kubelet.service",
		wants + "containerd.service": "/lib/systemd/system/containerd.service",
		wants + "ssh.service":        "/lib/systemd/system/ssh.service",
	}

	for _, name := range maskedGenerators {
		links["/etc/systemd/system-generators/systemd-"+name+"-generator"] = os.DevNull
	}
	for _, unit := range maskedUnits {
		links[filepath.Join(unitDir, unit)] = os.DevNull
	}

	for _, program := range s.Version.programs() {
		name := filepath.Base(program)
		links["/usr/bin/"+name] = filepath.Join(programDir, name)
		links["/usr/local/bin/"+name] = filepath.Join(programDir, name)
	}
	for _, name := range iptablesCommands {
		links["/usr/sbin/"+name] = iptables
	}
	return links
}
