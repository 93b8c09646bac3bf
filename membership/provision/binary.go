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

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/cri"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership/host"
)

// StagedProgram returns where a host gets a new etcd before [StageEtcd], in a directory of its own. It is on the file system
// of the installed one, so that a rename installs it.
func (e Etcd) StagedProgram() string {
	return filepath.Join(filepath.Dir(cmp.Or(e.Program, Program)), ".etcdha-upgrade", "etcd")
}

// stageEtcd returns the version of the staged program. With an image, it first takes the program from that.
func (*Local) stageEtcd(ctx context.Context, image string) (version string, _ error) {
	staged := lookAtEtcd().StagedProgram()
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
	if version, err = askVersion(ctx, staged); err != nil {
		return "", fail.WithHint(fail.Usagef("the new etcd does not run: %v", err), "pass the unpacked etcd for linux/%s", runtime.GOARCH)
	}
	return version, nil
}

// extract copies etcd out of an image. The CRI can only run an image.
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
	unmount() // after a kill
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
	root, err := os.OpenRoot(dir) // a link must not lead to the host's own etcd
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

// askVersion runs an etcd with flags. It parses them, prints its version, and exits before it reads a file (server/etcdmain).
func askVersion(ctx context.Context, program string, flags ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, append([]string{"--version"}, flags...)...)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if found := versionLine.FindSubmatch(out); found != nil {
		return string(found[1]), nil
	}
	said, _, _ := strings.Cut(string(out), "\n")
	return "", errors.New(cmp.Or(said, cmp.Or(err, errors.New("it prints no version")).Error()))
}

var versionLine = regexp.MustCompile(`(?m)^etcd Version: (\d+\.\d+\.\d+\S*)`)

// checkSettings names the settings that the running etcd knows, and a new one does not. As a flag, such a setting keeps etcd from
// starting. In a variable or a configuration file, it is ignored.
func checkSettings(ctx context.Context, running, next string, flags []string) error {
	var all, unknown []string
	for name, value := range etcdflags.Each(flags) {
		all = append(all, "--"+name+"="+value)
	}
	takes := func(program string, flags ...string) bool {
		_, err := askVersion(ctx, program, flags...)
		return err == nil
	}
	if takes(next, all...) {
		return nil
	}
	hint := installer.Restart
	for _, flag := range all {
		if name, _, _ := strings.Cut(flag, "="); !takes(next, flag) && takes(running, flag) {
			unknown, hint = append(unknown, name), hint+" --set "+name[2:]+"="
		}
	}
	if len(unknown) == 0 {
		return ctx.Err()
	}
	return fail.WithHint(fail.Unsafef("the new etcd would refuse or ignore %s", strings.Join(unknown, ", ")),
		"docs/external-etcd.md#upgrade has the settings that replace them. Set those, and remove these: %s", hint)
}

// oldProgram returns the name that keeps a replaced binary.
func oldProgram(program string) string { return program + ".previous" }

// keepProgram keeps the binary that runs. A package may have replaced the installed one already.
func keepProgram(installed, running string) error {
	data, err := os.ReadFile(running) //nolint:forbidigo // a running binary
	if err != nil || sameContent(installed, running) {
		return linkAs(installed, oldProgram(installed))
	}
	return writeFile(oldProgram(installed), data, 0o755)
}

// linkAs gives a file a further name, atomically. It replaces a symbolic link itself, and does not follow one.
func linkAs(source, target string) error {
	temporary := target + pendingSuffix
	_ = os.Remove(temporary)                    // after a kill
	defer func() { _ = os.Remove(temporary) }() // a rename leaves both names of one file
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

// checkValues asks the running etcd about the new settings, and about edits by hand. Among those, it ignores unknown variables.
func (c Change) checkValues(ctx context.Context, next []string) error {
	pid := c.process()
	help, _ := output(ctx, programOf(pid), "--help")
	before := etcdflags.Map(etcdflags.OfProcess(pid))
	for name, value := range etcdflags.Each(next) {
		isEdited := before[name] != value && !strings.ContainsAny(value, "$%") && strings.Contains(help, "--"+name+" ")
		if !isEdited && c.Settings[name] == "" {
			continue
		}
		if _, err := askVersion(ctx, programOf(pid), "--"+name+"="+value); err != nil {
			return fail.WithHint(fail.Usagef("etcd refuses a setting: %v", err), "etcd --help lists the settings; sizes are in bytes")
		}
	}
	return nil
}
