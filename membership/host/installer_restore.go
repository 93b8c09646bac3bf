package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/textfile"
)

const (
	// restoreLimit is the time limit of a restore. It allows for the largest database on a slow disk, and for RKE2 to
	// pull its images.
	restoreLimit = time.Hour

	// installerExitLimit is how long etcdha waits for an installer, such as k3s, to exit after SIGTERM. It also limits the
	// wait for the installer's child processes to close their stdout and stderr.
	installerExitLimit = 10 * time.Second
)

// InstallerRestore restores a snapshot by running this host's Kubernetes installer, such as k3s, RKE2 or k0s.
type InstallerRestore struct {
	Installer         *installer.Installer
	program, snapshot string // absolute paths
}

// PrepareRestore checks that this host's installer can restore a snapshot file. It changes nothing.
func PrepareRestore(ctx context.Context, log *slog.Logger, file string) (_ *InstallerRestore, err error) {
	i := etcdflags.OfHost("/").Installer
	if i == nil || i.Recovery == nil {
		names := english.WordSeries(installer.Restorers(), "or")
		return nil, fail.WithHint(fail.Usagef("found no installation of %s on this host", names),
			"install %s first; for other clusters, see docs/restore.md", names)
	}

	if datadir.InUse(datadir.In(i.DataDir).DB) {
		stop := i.Commands().Stop()
		return nil, fail.WithHint(fail.Unsafef("cannot restore while %s is running etcd", i.Name), "on every host: %s", stop)
	}

	if err := checkInstallerSettings(ctx, log, i); err != nil {
		return nil, err
	}
	if !slices.Contains(i.Server.Args, "server") && !slices.Contains(i.Server.Args, "controller") {
		log.Warn("cannot read the flags of "+i.Name+" from a systemd unit, so the restore will not use them", "hint",
			"if the restore needs those flags, set them in "+i.Server.Config)
	}

	r := &InstallerRestore{Installer: i}
	r.program, err = findInstaller(i)
	if err != nil {
		return nil, fail.WithHint(err, "add the directory that contains %s to PATH", i.Word())
	}
	r.snapshot, err = snapshotOutside(file, i.Recovery.Data)
	return r, err
}

// findInstaller returns the path of the installer's program. The unit's path comes first, because sudo may have another PATH.
func findInstaller(i *installer.Installer) (string, error) {
	if program := i.Server.Program; filepath.Base(program) == i.Word() && HasContent(program) {
		return program, nil
	}
	return exec.LookPath(i.Word())
}

// checkInstallerSettings refuses settings that contain another host's addresses. The restore would succeed with them,
// but the cluster would not work.
func checkInstallerSettings(ctx context.Context, log *slog.Logger, i *installer.Installer) error {
	if i.Server.Unknown != nil {
		return fmt.Errorf("read the settings of %s: %w", i.Name, i.Server.Unknown)
	}

	const foreign = "%s in the %s settings is %s, which is not an address of this host"
	hint := "the settings may come from another host: correct all addresses and names in " +
		strings.Join(slices.Concat(i.Server.Configs, []string{"the systemd unit"}), " and ")

	names := i.Recovery.PeerAddress
	address, _, _ := strings.Cut(strings.Join(i.Server.Values(names...), ","), ",") // etcd uses the first address
	if isForeignAddress(ctx, address) {
		return fail.WithHint(fail.Unsafef(foreign, names[0], i.Name, address), "%s", hint)
	}

	for _, name := range i.Recovery.Own {
		if address := i.Server.Value(name); isForeignAddress(ctx, address) {
			return fail.WithHint(fail.Unsafef(foreign, name, i.Name, address),
				"%s\nif the address is right (for example, behind a NAT), remove %s from the settings, "+
					"repeat this command, and then add that setting again", hint, name)
		}
	}

	for _, name := range i.Recovery.Advertised {
		if address := i.Server.Value(name); isForeignAddress(ctx, address) {
			log.Warn(fmt.Sprintf(foreign, name, i.Name, address), "hint", hint)
		}
	}
	return nil
}

func isForeignAddress(ctx context.Context, address string) bool {
	return address != "" && !net.ParseIP(address).IsUnspecified() && !IsNamed(ctx, strings.TrimSpace(address))
}

// snapshotOutside returns the absolute path of a snapshot file. It refuses a file inside dir, because the restore renames dir.
func snapshotOutside(file, dir string) (string, error) {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return "", fail.WithHint(fail.Usagef("%s is not a file", file),
			"to get a snapshot file from the store, run: %s", advice.Commandf("etcdha snapshot get now %s --kubernetes", installer.SnapshotFile))
	}

	path, err := filepath.Abs(file)
	if strings.HasPrefix(path, dir+"/") {
		return "", fail.WithHint(fail.Usagef("%s is inside %s, which this command will rename", file, dir), "copy it to another directory")
	}
	return path, err
}

// Run moves the old data out of the way by appending suffix to its directory name. It then runs the installer's restore
// command, whose output goes to out.
func (r *InstallerRestore) Run(ctx context.Context, suffix string, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, restoreLimit)
	defer cancel()

	cmd := r.command(ctx, out)
	if r.Installer.Recovery.TakesArchive {
		work, err := os.MkdirTemp(filepath.Dir(r.snapshot), ".etcdha-restore-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(work) }()

		archive, err := r.pack(ctx, work, out)
		if err != nil {
			return fmt.Errorf("cannot create the archive that %s restores from: %w", r.Installer.Name, err)
		}

		cmd.Dir = work // k0s writes a copy of its configuration to its working directory
		cmd.Args = append(cmd.Args, "restore", "--data-dir="+r.Installer.Recovery.Root, archive)
	} else {
		cmd.Args = append(cmd.Args, r.Installer.ResetArgs(r.snapshot)...)
	}

	data := r.Installer.Recovery.Data
	err := os.Rename(data, data+"."+suffix)
	switch {
	case err == nil:
		fmt.Fprintf(out, "set aside: %s.%s\n", data, suffix)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}

	if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return r.putBack(data+"."+suffix, fmt.Errorf("%s failed to restore the snapshot: %w", r.Installer.Name, errors.Join(err, ctx.Err())))
	}
	return nil
}

// putBack moves the old data back after a failed restore, unless the installer has written new data. It returns the
// given error with a hint added.
func (r *InstallerRestore) putBack(old string, failure error) error {
	const repeat = "fix the error, then repeat this command"
	data := r.Installer.Recovery.Data

	// Rmdir removes the directories only if they are empty.
	_ = syscall.Rmdir(r.Installer.DataDir)
	_ = syscall.Rmdir(data)
	if os.Rename(old, data) == nil {
		return fail.WithHint(failure, "%s; the old data was moved back to %s", repeat, data)
	}

	return fail.WithHint(failure, "%s; do not start %s before the restore succeeds, because it could bootstrap an empty cluster",
		repeat, r.Installer.Name)
}

// command returns a command that runs the installer with the environment of its systemd unit.
func (r *InstallerRestore) command(ctx context.Context, out io.Writer, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, r.program, args...)
	cmd.Dir = "/"
	cmd.Stdout = out
	cmd.Stderr = out
	cmd.Env = os.Environ()
	for name, value := range r.Installer.Server.Environment {
		cmd.Env = append(cmd.Env, name+"="+value)
	}

	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = installerExitLimit
	return cmd
}

// pack creates the backup archive that "k0s restore" reads. It writes the archive into dir, and returns its path. The archive
// holds the snapshot and a k0s configuration file, because k0s rejects an archive that lacks the configuration.
func (r *InstallerRestore) pack(ctx context.Context, dir string, out io.Writer) (string, error) {
	const configName = "k0s.yaml"
	config, err := textfile.Read(r.Installer.Server.Config)
	if errors.Is(err, fs.ErrNotExist) {
		defaults := r.command(ctx, out, "config", "create")
		defaults.Stdout = nil
		config, err = defaults.Output()
	}
	if err != nil {
		return "", err
	}

	if err := os.WriteFile(filepath.Join(dir, configName), config, 0o600); err != nil {
		return "", err
	}
	if err := os.Symlink(r.snapshot, filepath.Join(dir, installer.SnapshotFile)); err != nil {
		return "", err
	}

	archive := filepath.Join(dir, "k0s-backup.tar.gz")
	tar := exec.CommandContext(ctx, "tar", "-chzf", archive, "-C", dir, installer.SnapshotFile, configName)
	tar.Stderr = out
	return archive, tar.Run()
}
