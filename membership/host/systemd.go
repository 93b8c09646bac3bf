package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/timer"
)

// BootTarget is the unit that starts the services of a server at boot.
const BootTarget = "multi-user.target"

// unit is the [manager] of a program that systemd runs.
type unit string

func (unit) check(bool) error { return nil }

func (u unit) disable(ctx context.Context, c *Control) (reread bool, err error) {
	if !IsEnabled(ctx, string(u)) {
		// The unit is already disabled. Sync anyway: an earlier etcdha process may have disabled the unit, and then been
		// killed before it synced the change to disk.
		return false, syncUnitLinks()
	}

	if err := systemctl(ctx, "disable", string(u)); err != nil {
		return false, err
	}
	if err := syncUnitLinks(); err != nil {
		return false, err
	}

	c.Did("systemd will no longer start " + string(u) + " at boot")
	return false, nil
}

func (u unit) enable(ctx context.Context, _ *Control) (reread bool, err error) {
	if err := ReloadUnits(ctx); err != nil {
		return false, err
	}

	// Reset the start limit. This fails harmlessly if systemd has unloaded the unit.
	_ = systemctl(ctx, "reset-failed", string(u))

	// Use --no-block, because etcd reports readiness only once its cluster has quorum.
	if err := systemctl(ctx, "enable", "--now", "--no-block", string(u)); err != nil {
		return false, err
	}

	// For a unit without an [Install] section, systemctl enable succeeds but creates no link.
	if properties(ctx, string(u))["UnitFileState"] == "static" {
		if err := systemctl(ctx, "add-wants", BootTarget, string(u)); err != nil {
			return false, err
		}
	}
	if err := syncUnitLinks(); err != nil {
		return false, err
	}

	// If systemd is waiting out the unit's RestartSec= delay, start the unit at once.
	if properties(ctx, string(u))["SubState"] == "auto-restart" {
		return false, systemctl(ctx, "restart", "--no-block", string(u))
	}
	return false, nil
}

// allowSlowStart removes the unit's start timeout until the next boot. A new etcd reports readiness to systemd only after
// it has received its data. If that took longer than the default timeout of 90 s, systemd would kill etcd. The wait is
// still limited, because the etcdha command has its own time limit.
func allowSlowStart(unit string) error {
	const dir = "/run/systemd/system/"
	if _, err := os.Stat(dir); err != nil { // the directory exists only while systemd runs
		return nil
	}
	return WriteFile(dir+unit+".service.d/zz-etcdha-join.conf", "[Service]\nTimeoutStartSec=infinity\n")
}

// syncUnitLinks makes the effect of "systemctl enable" and "systemctl disable" durable. Those commands create and remove
// symbolic links, but systemd does not sync the links to disk.
func syncUnitLinks() error {
	for _, pattern := range []string{"*.wants", "*.requires", "."} {
		dirs, _ := filepath.Glob(filepath.Join("/etc/systemd/system", pattern)) // the pattern is valid
		for _, dir := range dirs {
			if err := atomicfile.SyncDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

func (u unit) end(ctx context.Context, c *Control, grace time.Duration) error {
	if grace == 0 && !u.runsDirectly(ctx) {
		grace = etcdGrace
	}

	if err := systemctl(ctx, "stop", "--no-block", string(u)); err != nil {
		return err
	}

	for began, killed := c.Now(), false; c.Now().Sub(began) < 2*grace+time.Second; {
		if s, err := u.state(ctx); err != nil || !s.active {
			return err
		}
		if !killed && c.Now().Sub(began) >= grace {
			_ = systemctl(ctx, "kill", "--signal=KILL", string(u)) // the process may have just exited
			killed = true
		}
		if err := timer.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	return nil
}

// runsDirectly reports whether the unit's main process is the program itself, and not a wrapper such as docker run.
// Killing a wrapper would leave its container running.
func (u unit) runsDirectly(ctx context.Context) bool {
	program, _ := os.Readlink("/proc/" + properties(ctx, string(u))["MainPID"] + "/exe")
	return filepath.Base(program) == "etcd" || strings.HasPrefix(filepath.Base(program), "kube-")
}

func (u unit) state(ctx context.Context) (state, error) {
	p := properties(ctx, string(u))
	if p["ActiveState"] == "" {
		return state{exists: true}, fmt.Errorf("systemctl reports no state for %s", u)
	}

	s := state{exists: p["LoadState"] != "not-found", active: p["ActiveState"] != "inactive" && p["ActiveState"] != "failed"}
	if p["MainPID"] != "0" && p["ActiveState"] != "deactivating" {
		s.run = p["MainPID"]
	}
	s.gaveUp = (p["ActiveState"] == "failed" || p["SubState"] == "auto-restart") && p["Job"] == ""
	// Use systemd's restart counter. It changes even if the program exits and restarts between two calls of this method.
	s.exit = p["NRestarts"]
	return s, nil
}

func (u unit) log(ctx context.Context, lines int, untilExit bool) []string {
	if untilExit {
		return journalUntilExit(ctx, string(u), lines)
	}
	return journal(ctx, string(u), lines)
}

// IsStopped reports whether a unit is stopped or stopping, and systemd will not restart it by itself before the next boot.
func IsStopped(ctx context.Context, unit string) bool {
	return slices.Contains([]string{"inactive", "failed", "deactivating"}, properties(ctx, unit)["ActiveState"])
}

// IsEnabled reports whether systemd starts a unit at boot.
func IsEnabled(ctx context.Context, unit string) bool {
	return properties(ctx, unit)["UnitFileState"] == "enabled"
}

// IsBeforeStart reports whether systemd is currently running a unit's ExecStartPre= commands.
func IsBeforeStart(ctx context.Context, unit string) bool {
	return properties(ctx, unit)["SubState"] == "start-pre"
}

// IsUnavailable reports whether systemd cannot load a unit. It is false if systemd does not answer.
func IsUnavailable(ctx context.Context, unit string) bool {
	state := properties(ctx, unit)["LoadState"]
	return state != "" && state != "loaded"
}

func isLoaded(ctx context.Context, unit string) bool {
	return properties(ctx, unit)["LoadState"] == "loaded"
}

// systemctlTimeout limits each call of systemctl. It exceeds systemd's default stop timeout of 90 s.
const systemctlTimeout = 2 * time.Minute

// properties returns some properties of a unit, or none if systemd does not answer.
func properties(ctx context.Context, unit string) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, systemctlTimeout)
	defer cancel()

	const names = "LoadState,ActiveState,SubState,UnitFileState,MainPID,NRestarts,Restart,Job,User"
	out, _ := exec.CommandContext(ctx, "systemctl", "show", unit, "--property="+names).Output()

	all := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		all[name] = value
	}
	return all
}

// RunsReplacedProgram reports whether a unit's main process runs another file than the one at its path now, as after an upgrade.
func RunsReplacedProgram(ctx context.Context, unit, program string) bool {
	return hasReplacedProgram(properties(ctx, unit)["MainPID"], program)
}

func hasReplacedProgram(pid, program string) bool {
	running, runningErr := os.Stat("/proc/" + pid + "/exe") // this works even if the file has no name any more
	installed, err := os.Stat(program)
	return runningErr == nil && err == nil && !os.SameFile(running, installed)
}

// RestartRunning restarts the units that are not stopped, without waiting for them.
func RestartRunning(ctx context.Context, units ...string) (err error) {
	for _, name := range units {
		if isLoaded(ctx, name) && !IsStopped(ctx, name) {
			err = errors.Join(err, systemctl(ctx, "restart", "--no-block", name))
		}
	}
	return err
}

// ReloadUnits lets systemd read changed units.
func ReloadUnits(ctx context.Context) error { return systemctl(ctx, "daemon-reload") }

func systemctl(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, systemctlTimeout)
	defer cancel()

	if out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
