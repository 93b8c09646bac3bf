package host

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// IsStopped reports whether systemd neither runs a unit nor starts it again.
func IsStopped(ctx context.Context, unit string) bool {
	return slices.Contains([]string{"inactive", "failed", "deactivating"}, unitState(ctx, unit, "ActiveState"))
}

// IsBeforeStart reports whether systemd runs the ExecStartPre= of etcd's unit: it starts etcd when those commands have ended.
func IsBeforeStart(ctx context.Context) bool {
	return unitState(ctx, "etcd", "SubState") == "start-pre"
}

// unitState returns a property of a unit, or "" if it is not known.
func unitState(ctx context.Context, unit, property string) string {
	state, err := exec.CommandContext(ctx, "systemctl", "show", "-p", property, "--value", unit).Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(state))
}

// ReloadUnits lets systemd read changed units.
func ReloadUnits(ctx context.Context) error { return systemctl(ctx, "daemon-reload") }

func systemctl(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
