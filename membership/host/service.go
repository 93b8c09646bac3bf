package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/datadir"
	"github.com/etcdha/etcdha/internal/etcdflags"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

const (
	// UnitFile is the unit that is written for a host without one.
	UnitFile = "/etc/systemd/system/etcd.service"
	// stoppedManifest is where the manifest of a stopped etcd is kept, outside of kubelet's directory.
	stoppedManifest = "/etc/kubernetes/etcd.yaml"
)

// ErrStartsLater ends a change in the ExecStartPre= of etcd's unit: systemd starts etcd only after that.
var ErrStartsLater = errors.New("etcd starts after this command")

// Service is how this host runs etcd.
type Service struct {
	Setup           *etcdflags.Setup // has no path if the flags of the command say it
	IsUnit          bool             // systemd runs it
	DataDir, WALDir string
	Wait            time.Duration // for etcd to end

	Say func(format string, args ...any) // reports a change to the user
	Now func() time.Time
}

// Files returns the paths of the db and the WAL.
func (s *Service) Files() datadir.Files {
	files := datadir.In(s.DataDir)
	files.WAL = cmp.Or(s.WALDir, files.WAL)
	return files
}

// StartNew starts the etcd of a member that was added, for a cluster (NAME=PEER-URL,...).
func (s *Service) StartNew(ctx context.Context, cluster string) error {
	if s.Setup.Path != "" {
		if err := s.join(ctx, cluster); err != nil {
			return err
		}
	}
	if !s.IsUnit {
		return nil // kubelet starts it, or what reads the file of --out
	}
	if err := ReloadUnits(ctx); err != nil {
		return err
	}
	if IsBeforeStart(ctx) {
		return ErrStartsLater
	}
	return systemctl(ctx, "enable", "--now", "--no-block", "etcd") // it is ready only when the cluster is
}

// join changes the manifest or unit so that its etcd joins the cluster.
func (s *Service) join(ctx context.Context, cluster string) error {
	s.Setup = etcdflags.OfHost("/")
	name, text, err := s.Setup.Joining(cluster)
	if err == nil && name == "" && !s.IsUnit {
		// After failures, kubelet waits for up to five minutes, unless the manifest changes. The order of the members means nothing.
		first, rest, _ := strings.Cut(cluster, ",")
		name, text, err = s.Setup.Joining(rest + "," + first)
	}
	if err != nil || name == "" {
		return err
	}
	if !s.IsUnit {
		name = etcdflags.Manifest // it may have been moved aside
	}
	s.Say("   %s now lets etcd join the cluster, and never found one\n", name)
	if err := WriteFile(name, text); err != nil || !s.IsUnit {
		return err
	}
	return ReloadUnits(ctx)
}

// StartWithData starts the etcd of a member that has its data, and says why. kubelet does so by itself.
func (s *Service) StartWithData(ctx context.Context, why string) error {
	switch {
	case s.IsUnit:
		s.Say("%s\nsystemctl enable --now etcd\n", why)
		return systemctl(ctx, "enable", "--now", "--no-block", "etcd")
	case s.Setup.Path != "" && s.Setup.Path != etcdflags.Manifest:
		text, err := os.ReadFile(s.Setup.Path)
		if err != nil {
			return err
		}
		s.Say("%s\n%s is %s again\n", why, s.Setup.Path, etcdflags.Manifest)
		return WriteFile(etcdflags.Manifest, string(text))
	}
	s.Say("%s\n", why)
	return nil
}

// Stop ends etcd, and makes sure that nothing starts it before it may join the cluster.
func (s *Service) Stop(ctx context.Context) error {
	switch {
	case s.Setup.Path == etcdflags.Manifest:
		if _, err := os.Stat(stoppedManifest); err == nil {
			if err := os.Rename(stoppedManifest, fmt.Sprintf("%s.%d", stoppedManifest, s.Now().Unix())); err != nil {
				return err
			}
		}
		if err := os.Rename(etcdflags.Manifest, stoppedManifest); err != nil {
			return err
		}
		s.Setup.Path = stoppedManifest
		s.Say("etcd is stopped until it can join: its manifest is now %s\n", stoppedManifest)
	case s.IsUnit && !IsBeforeStart(ctx) && unitState(ctx, "etcd", "LoadState") != "not-found":
		if err := systemctl(ctx, "stop", "etcd"); err != nil {
			return err
		}
	}
	for began := s.Now(); datadir.InUse(s.Files().DB); {
		if s.Now().Sub(began) >= s.Wait {
			return fail.WithHint(fail.Unsafef("data directory %s is in use by a running etcd", s.DataDir), "stop that etcd, and repeat the command")
		}
		if err := timer.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil
}
