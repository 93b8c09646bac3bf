//go:build linux

package lab

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// A mount is a new file system of some kind, or a bind mount of source.
type mount struct {
	source, target string
	kind, options  string
	readOnly       bool
}

func tmpfs(target, mode string) mount {
	return mount{target: target, kind: "tmpfs", options: "mode=" + mode}
}

// mountAll mounts in order. It makes a directory for a target that does not exist.
func mountAll(mounts ...mount) error {
	for _, m := range mounts {
		if err := m.do(); err != nil {
			return fmt.Errorf("mount %s on %s: %w", cmp.Or(m.source, m.kind), m.target, err)
		}
	}
	return nil
}

func (m mount) do() error {
	if _, err := os.Stat(m.target); errors.Is(err, os.ErrNotExist) {
		if err := os.MkdirAll(m.target, 0o755); err != nil {
			return err
		}
	}
	var flags uintptr
	if m.source != "" {
		flags = unix.MS_BIND
	}
	if err := unix.Mount(cmp.Or(m.source, m.kind), m.target, m.kind, flags, m.options); err != nil || !m.readOnly {
		return err
	}
	return unix.Mount("", m.target, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY, "")
}
