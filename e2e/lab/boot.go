//go:build linux

package lab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"golang.org/x/sys/unix"
)

// boot is the first process of a node. It makes the root file system, and becomes systemd.
type boot struct {
	dir, name string
	address   string
	switchPID string
	pause     string // the name of the sandbox image
	version   string
}

// kubeletSettings are kernel settings. kubelet exits if it cannot set them. A node has plain files with these values.
var kubeletSettings = map[string]string{
	"vm/overcommit_memory":      "1",
	"vm/panic_on_oom":           "0",
	"kernel/panic":              "10",
	"kernel/panic_on_oops":      "1",
	"kernel/keys/root_maxkeys":  "1000000",
	"kernel/keys/root_maxbytes": "25000000",
}

func (b boot) run() error {
	runtime.LockOSThread() // the cgroup namespace and the capabilities belong to the thread that executes systemd
	all := hosts()
	h := all[slices.IndexFunc(all, func(h host) bool { return h.Name == b.name })]
	h.Address = b.address

	if err := h.plugIn(b.switchPID); err != nil {
		return err
	}
	groups, err := b.enterCgroups()
	if err != nil {
		return err
	}
	system, err := b.newSystem(h)
	if err != nil {
		return err
	}

	layer := filepath.Join(b.dir, "upper", b.name)
	_, err = os.Stat(layer)
	isNew := errors.Is(err, os.ErrNotExist)
	if err := b.mountRoot(layer, groups); err != nil {
		return err
	}

	if err := announce(); err != nil {
		return err
	}
	if err := pivot(); err != nil {
		return fmt.Errorf("change the root: %w", err)
	}

	// Files are changed only now, when no symbolic link can lead to the machine.
	if isNew {
		if err := system.install(); err != nil {
			return err
		}
	}
	return execSystemd()
}

func (b boot) enterCgroups() (cgroups, error) {
	groups, err := loadCgroups(b.dir)
	if err != nil {
		return nil, err
	}
	if err := groups.delegate(); err != nil {
		return nil, err
	}
	groups = groups.child(b.name)
	if err := groups.create(); err != nil {
		return nil, err
	}
	for _, file := range groups.procs() {
		if err := os.WriteFile(file, []byte("0"), 0); err != nil {
			return nil, err
		}
	}
	return groups, unix.Unshare(unix.CLONE_NEWCGROUP)
}

// mountRoot mounts the machine's root with a private layer on top, and makes it the working directory. /var and /root are on the
// real disk.
func (b boot) mountRoot(layer string, groups cgroups) error {
	disk := filepath.Join(b.dir, "disk", b.name)
	if err := mkdirs(layer+"/upper", layer+"/work", disk+"/var", disk+"/root"); err != nil {
		return err
	}

	overlay := mount{target: layer + "/root", kind: "overlay", options: fmt.Sprintf("lowerdir=/,upperdir=%s/upper,workdir=%[1]s/work", layer)}
	if err := mountAll(overlay); err != nil {
		return err
	}
	if err := os.Chdir(overlay.target); err != nil {
		return err
	}

	err := mountAll(append([]mount{
		{source: disk + "/var", target: "var"},
		{source: disk + "/root", target: "root"},
		{source: b.dir + "/share", target: "share"},
		{source: b.dir + "/bin", target: "." + programDir, readOnly: true},
		tmpfs("run", "755"),
		tmpfs("tmp", "1777"),
		tmpfs("dev", "755"),
		tmpfs("dev/shm", "1777"),
		{target: "dev/pts", kind: "devpts", options: "newinstance,ptmxmode=666"},
		{target: "proc", kind: "proc"},
		{target: "sys", kind: "sysfs", readOnly: true},
	}, groups.mounts("sys/fs/cgroup")...)...)
	if err != nil {
		return err
	}

	return errors.Join(protectKernel(), makeDevices())
}

// protectKernel makes the settings of the kernel read-only, except for those of the node's own network namespace.
func protectKernel() error {
	if err := os.WriteFile("proc/sys/net/ipv4/ip_forward", []byte("1"), 0); err != nil { // kubeadm checks it
		return err
	}

	mounts := []mount{
		{source: "proc/sys", target: "proc/sys", readOnly: true},
		{source: "/proc/sys/net", target: "proc/sys/net"}, // it shows the network namespace of the reading process
	}
	if _, err := os.Stat("proc/sysrq-trigger"); err == nil {
		mounts = append(mounts, mount{source: "proc/sysrq-trigger", target: "proc/sysrq-trigger", readOnly: true})
	}

	bootID, err := os.ReadFile("proc/sys/kernel/random/uuid") // a new one tells kubelet of a reboot
	if err != nil {
		return err
	}
	files := map[string]string{"kernel/random/boot_id": string(bootID)}
	for name, value := range kubeletSettings {
		files[name] = value + "\n"
	}

	for name, value := range files {
		if err := writeFile("run/sysctl/"+name, []byte(value), 0o644); err != nil {
			return err
		}
		mounts = append(mounts, mount{source: "run/sysctl/" + name, target: "proc/sys/" + name})
	}
	return mountAll(mounts...)
}

// makeDevices gives the node no disks. kubelet exits without /dev/kmsg, from which it would read the machine's OOM kills.
func makeDevices() error {
	return errors.Join(
		run("", "cp", "-a", "/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty", "dev"),
		os.Symlink("pts/ptmx", "dev/ptmx"),
		os.Symlink("null", "dev/kmsg"),
	)
}

// pivot makes the working directory the root, and drops the machine's.
func pivot() error {
	if err := os.Mkdir("run/old", 0o700); err != nil {
		return err
	}
	if err := unix.PivotRoot(".", "run/old"); err != nil {
		return err
	}
	if err := unix.Unmount("/run/old", unix.MNT_DETACH); err != nil {
		return err
	}
	return unix.Mount("", "/", "", unix.MS_REC|unix.MS_SHARED, "") // for kubelet's volumes
}

// execSystemd starts systemd without the capabilities that act on the whole machine.
func execSystemd() error {
	for _, c := range []uintptr{unix.CAP_SYS_TIME, unix.CAP_SYS_MODULE, unix.CAP_SYS_RAWIO, unix.CAP_SYSLOG, unix.CAP_SYS_BOOT} {
		if err := unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0); err != nil {
			return fmt.Errorf("drop capability %d: %w", c, err)
		}
	}
	const systemd = "/lib/systemd/systemd"
	return unix.Exec(systemd, []string{systemd, "--unit=multi-user.target"}, []string{"container=etcdha-lab"})
}
