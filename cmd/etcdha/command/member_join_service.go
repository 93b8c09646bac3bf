package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/datadir"
	"github.com/etcdha/etcdha/internal/etcdflags"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

const (
	etcdUnit        = "/etc/systemd/system/etcd.service"
	stoppedManifest = "/etc/kubernetes/etcd.yaml"
)

// errStartsLater ends a change in the ExecStartPre= of etcd's unit: systemd starts etcd only after that.
var errStartsLater = errors.New("etcd starts after this command")

// etcdService is how this host runs etcd.
type etcdService struct {
	setup           *etcdflags.Setup // has no path if the flags of the command say it
	unit            bool             // systemd runs it
	dataDir, walDir string
	wait            time.Duration // for etcd to end

	say func(format string, args ...any) // reports a change to the user
	now func() time.Time
}

func (s *etcdService) files() datadir.Files {
	files := datadir.In(s.dataDir)
	files.WAL = cmp.Or(s.walDir, files.WAL)
	return files
}

// startNew starts the etcd of a member that was added, for a cluster (NAME=PEER-URL,...).
func (s *etcdService) startNew(ctx context.Context, cluster string) error {
	if s.setup.Path != "" {
		if err := s.join(ctx, cluster); err != nil {
			return err
		}
	}
	if !s.unit {
		return nil // kubelet starts it, or what reads the file of --out
	}
	if err := reloadUnits(ctx); err != nil {
		return err
	}
	if isBeforeStart(ctx) {
		return errStartsLater
	}
	return systemctl(ctx, "enable", "--now", "--no-block", "etcd") // it is ready only when the cluster is
}

// join changes the manifest or unit so that its etcd joins the cluster.
func (s *etcdService) join(ctx context.Context, cluster string) error {
	s.setup = etcdflags.OfHost("/")
	name, text, err := s.setup.Joining(cluster)
	if err == nil && name == "" && !s.unit {
		// After failures, kubelet waits for up to five minutes, unless the manifest changes. The order of the members means nothing.
		first, rest, _ := strings.Cut(cluster, ",")
		name, text, err = s.setup.Joining(rest + "," + first)
	}
	if err != nil || name == "" {
		return err
	}
	if !s.unit {
		name = etcdflags.Manifest // it may have been moved aside
	}
	s.say("   %s now lets etcd join the cluster, and never found one\n", name)
	if err := writeOut(name, text); err != nil || !s.unit {
		return err
	}
	return reloadUnits(ctx)
}

// startWithData starts the etcd of a member that has its data, and says why. kubelet does so by itself.
func (s *etcdService) startWithData(ctx context.Context, why string) error {
	switch {
	case s.unit:
		s.say("%s\nsystemctl enable --now etcd\n", why)
		return systemctl(ctx, "enable", "--now", "--no-block", "etcd")
	case s.setup.Path != "" && s.setup.Path != etcdflags.Manifest:
		text, err := os.ReadFile(s.setup.Path)
		if err != nil {
			return err
		}
		s.say("%s\n%s is %s again\n", why, s.setup.Path, etcdflags.Manifest)
		return writeOut(etcdflags.Manifest, string(text))
	}
	s.say("%s\n", why)
	return nil
}

// stop ends etcd, and makes sure that nothing starts it before it may join the cluster.
func (s *etcdService) stop(ctx context.Context) error {
	switch {
	case s.setup.Path == etcdflags.Manifest:
		if _, err := os.Stat(stoppedManifest); err == nil {
			if err := os.Rename(stoppedManifest, fmt.Sprintf("%s.%d", stoppedManifest, s.now().Unix())); err != nil {
				return err
			}
		}
		if err := os.Rename(etcdflags.Manifest, stoppedManifest); err != nil {
			return err
		}
		s.setup.Path = stoppedManifest
		s.say("etcd is stopped until it can join: its manifest is now %s\n", stoppedManifest)
	case s.unit && !isBeforeStart(ctx) && unitState(ctx, "etcd", "LoadState") != "not-found":
		if err := systemctl(ctx, "stop", "etcd"); err != nil {
			return err
		}
	}
	for began := s.now(); datadir.InUse(s.files().DB); {
		if s.now().Sub(began) >= s.wait {
			return fail.WithHint(fail.Unsafef("data directory %s is in use by a running etcd", s.dataDir), "stop that etcd, and repeat the command")
		}
		if err := timer.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil
}

// isBeforeStart reports whether systemd runs the ExecStartPre= of etcd's unit: it starts etcd when those commands have ended.
func isBeforeStart(ctx context.Context) bool {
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

// reloadUnits lets systemd read changed units.
func reloadUnits(ctx context.Context) error { return systemctl(ctx, "daemon-reload") }

func systemctl(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
