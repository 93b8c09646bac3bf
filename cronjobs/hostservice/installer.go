// Package hostservice installs the daemon as a systemd service on this host. It writes the unit and its drop-ins, gives the service
// its stores, and copies an installation from one host to another. Each step keeps what an earlier run has made, so it can be repeated.
//
// It is not offered to other programs.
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
	// Program is the path of this etcdha. Join changes it to the path of the installed program.
	Program string
	// Version is the version of this etcdha. The service must run the same version.
	Version string
	// Settings reads and compares configurations.
	Settings Settings

	// Report receives each finished step and each warning.
	Report func(snapshot.Check)
	// Waiting shows what the installer waits for, until stop is called.
	Waiting func(what func() string) (stop func())
	// Shell runs a line with sh, and shows its output.
	Shell func(ctx context.Context, line string) error
}

// Settings lets an Installer interpret a configuration as the commands do.
type Settings struct {
	// Read reads a configuration, with placeholders for the values that only the service has.
	Read func(path string) (*config.File, error)
	// IsOwn reports whether a configuration exists, and differs from the packaged default.
	IsOwn func(path string) (bool, error)
	// ClusterID returns the id of the cluster that this host reaches, or 0 if no member answers.
	ClusterID func(context.Context, config.Cluster) uint64
	// SamePlace reports whether two store URLs name the same objects.
	SamePlace func(a, b string) bool
}

// HasSystemd reports whether systemd runs on this host.
func HasSystemd() bool { return isDir(runtimeUnits) }

func (s *Installer) ok(step, format string, args ...any) {
	s.Report(snapshot.Check{Name: step, Verdict: snapshot.Match, Detail: fmt.Sprintf(format, args...)})
}

func (s *Installer) doubt(step, format string, args ...any) {
	s.Report(snapshot.Check{Name: step, Verdict: snapshot.NotComparable, Detail: fmt.Sprintf(format, args...)})
}
