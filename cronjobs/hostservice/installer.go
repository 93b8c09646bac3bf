// Package hostservice installs the daemon as a systemd service on this host. It writes the unit and its drop-ins, gives
// the service access to its stores, and copies the configuration and secrets from one host to another. Every step
// preserves the results of earlier runs and is safe to repeat.
package hostservice

import (
	"context"
	"fmt"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/snapshot"
)

// An Installer sets up the service on this host. All fields are required.
type Installer struct {
	// Config is the absolute path of the daemon's configuration.
	Config string

	// Program is the path of the running etcdha binary. [Installer.Join] changes it to the path of the installed binary.
	Program string

	// Version is the version of the running etcdha binary. The service must run the same version.
	Version string

	// Settings reads and compares configurations.
	Settings Settings

	// Report is called for each finished step and each warning.
	Report func(snapshot.Check)

	// Waiting displays a progress message until stop is called.
	Waiting func(what func() string) (stop func())

	// Shell runs a command line with sh and displays the output.
	Shell func(ctx context.Context, line string) error
}

// Settings holds callbacks that let an Installer interpret a configuration in the same way as the etcdha commands.
type Settings struct {
	// Read reads a configuration. It uses placeholders for values that are available only to the service.
	Read func(path string) (*config.File, error)

	// IsOwn reports whether the configuration file exists and differs from the packaged default.
	IsOwn func(path string) (bool, error)

	// ClusterID connects to the cluster from this host and returns the cluster ID, or 0 if no member responds.
	ClusterID func(context.Context, config.Cluster) uint64

	// SamePlace reports whether two store URLs point to the same location.
	SamePlace func(a, b string) bool
}

// HasSystemd reports whether systemd runs on this host.
func HasSystemd() bool { return isDir(runtimeUnits) }

func (s *Installer) ok(step, format string, args ...any) {
	s.Report(snapshot.Check{Name: step, Verdict: snapshot.Match, Detail: fmt.Sprintf(format, args...)})
}

func (s *Installer) warn(step, format string, args ...any) {
	s.Report(snapshot.Check{Name: step, Verdict: snapshot.NotComparable, Detail: fmt.Sprintf(format, args...)})
}
