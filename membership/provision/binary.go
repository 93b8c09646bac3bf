package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/cri"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership/host"
)

// StagedProgram returns the path to which a new etcd binary is copied before [StageEtcd]. The path is in a dedicated
// directory on the same file system as the installed binary, so that a rename can install it.
func (e Etcd) StagedProgram() string {
	return filepath.Join(filepath.Dir(cmp.Or(e.Program, Program)), ".etcdha-upgrade", "etcd")
}

// stageEtcd makes the staged etcd binary executable and returns its version. If image is set, it first extracts the
// binary from the image.
func (*Local) stageEtcd(ctx context.Context, image string) (version string, _ error) {
	staged := localEtcd().StagedProgram()
	if image != "" {
		if err := extract(ctx, image, staged); err != nil {
			return "", fail.WithHint(err, "the host needs containerd and its ctr; pull or import the image there, under its full name")
		}
	}

	f, err := os.Open(staged)
	if err != nil {
		return "", err
	}
	if err := errors.Join(f.Chmod(0o755), f.Sync(), f.Close()); err != nil {
		return "", err
	}

	version, err = queryVersion(ctx, staged)
	if err != nil {
		return "", fail.WithHint(fail.Usagef("the new etcd does not run: %v", err), "pass the unpacked etcd for linux/%s", runtime.GOARCH)
	}
	return version, nil
}

// extract copies the etcd binary out of a container image. It uses ctr, because the CRI cannot read files from an image.
func extract(ctx context.Context, image, target string) error {
	socket := cri.Socket(host.Root)
	containers, err := cri.Open(socket)
	if err != nil {
		return err
	}
	defer containers.Close()

	const dir = "/run/etcdha-image"
	ctr := func(ctx context.Context, args ...string) error {
		return run(ctx, "ctr", append([]string{"--address=" + socket, "--namespace=k8s.io", "images"}, args...)...)
	}
	unmount := func() { _ = ctr(context.WithoutCancel(ctx), "unmount", "--rm", dir) }
	unmount() // a killed command may have left the image mounted

	if err := containers.EnsureImage(ctx, image); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := ctr(ctx, "mount", image, dir); err != nil {
		return err
	}
	defer unmount()

	// Use OpenRoot, so that a symbolic link in the image cannot lead to the host's own etcd binary.
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()

	data, err := root.ReadFile(Program[1:])
	if err != nil {
		return fmt.Errorf("%s: %w", image, err)
	}
	return writeFile(target, data, 0o755)
}

// queryVersion runs etcd --version with the given flags and returns the version. This also validates the flags: etcd
// parses them and exits before it reads any file (see server/etcdmain).
func queryVersion(ctx context.Context, program string, flags ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	cmd := exec.CommandContext(ctx, program, append([]string{"--version"}, flags...)...)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if found := versionLine.FindSubmatch(out); found != nil {
		return string(found[1]), nil
	}

	firstLine, _, _ := strings.Cut(string(out), "\n")
	return "", errors.New(cmp.Or(firstLine, cmp.Or(err, errors.New("it prints no version")).Error()))
}

var versionLine = regexp.MustCompile(`(?m)^etcd Version: (\d+\.\d+\.\d+\S*)`)

// checkSettings returns an error that lists the settings that the running etcd accepts but the next version does not. If such a
// setting is a flag, the new etcd does not start. If it is in an environment variable or a configuration file, the new etcd
// ignores it.
func checkSettings(ctx context.Context, running, next string, flags []string) error {
	var all, unknown []string
	for name, value := range etcdflags.Each(flags) {
		all = append(all, "--"+name+"="+value)
	}

	accepts := func(program string, flags ...string) bool {
		_, err := queryVersion(ctx, program, flags...)
		return err == nil
	}
	if accepts(next, all...) {
		return nil
	}

	removal := installer.Restart
	for _, flag := range all {
		if name, _, _ := strings.Cut(flag, "="); !accepts(next, flag) && accepts(running, flag) {
			unknown = append(unknown, name)
			removal = advice.Commandf("%s --set %s=", removal, name[2:])
		}
	}

	if len(unknown) == 0 {
		return ctx.Err()
	}
	return fail.WithHint(fail.Unsafef("the new etcd would refuse or ignore %s", strings.Join(unknown, ", ")),
		"docs/external-etcd.md#upgrade has the settings that replace them. Set those, and remove these: %s", removal)
}

// oldProgram returns the path at which the previous binary is kept after an upgrade.
func oldProgram(program string) string { return program + ".previous" }

// keepProgram saves the running etcd binary for a rollback. The installed binary may differ from it after a package update.
func keepProgram(installed, running string) error {
	data, err := os.ReadFile(running) //nolint:forbidigo // a running binary
	if err != nil || sameContent(installed, running) {
		return linkAs(installed, oldProgram(installed))
	}
	return writeFile(oldProgram(installed), data, 0o755)
}

// linkAs atomically makes target a hard link to source. If target is a symbolic link, the link itself is replaced.
func linkAs(source, target string) error {
	temporary := target + pendingSuffix
	_ = os.Remove(temporary) // a killed command may have left the temporary link behind
	// The rename below leaves the temporary link in place if target already links to the same file, so always remove the
	// link.
	defer func() { _ = os.Remove(temporary) }()

	if err := os.Link(source, temporary); err != nil {
		return err
	}
	if err := os.Rename(temporary, target); err != nil {
		return err
	}

	return atomicfile.SyncDir(filepath.Dir(target))
}

func sameContent(a, b string) bool {
	first, err := sumOf(a)
	second, _ := sumOf(b)
	return err == nil && first == second
}

// checkValues validates settings by passing each of them to the binary of the running etcd. It checks the settings that
// the change requests, and the settings that someone has edited by hand since etcd started. It skips a hand-edited setting
// if "etcd --help" does not list it.
func (c Change) checkValues(ctx context.Context, next []string) error {
	pid := c.process()
	help, _ := output(ctx, programOf(pid), "--help")
	before := etcdflags.Map(etcdflags.OfProcess(pid))

	for name, value := range etcdflags.Each(next) {
		isEdited := before[name] != value && !strings.ContainsAny(value, "$%") && strings.Contains(help, "--"+name+" ")
		if !isEdited && c.Settings[name] == "" {
			continue
		}

		if _, err := queryVersion(ctx, programOf(pid), "--"+name+"="+value); err != nil {
			return fail.WithHint(fail.Usagef("etcd refuses a setting: %v", err), "etcd --help lists the settings; sizes are in bytes")
		}
	}
	return nil
}
