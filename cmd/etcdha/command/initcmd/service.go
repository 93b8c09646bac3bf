package initcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/hostservice"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/snapshot"
)

// newInstaller returns the installer of the etcdha service, set up with the flags and the output of this run of init.
func (s *setup) newInstaller(program string) *hostservice.Installer {
	return &hostservice.Installer{
		Config:  s.config,
		Program: program,
		Version: s.Version,
		Settings: hostservice.Settings{
			Read:      option.ReadConfig,
			IsOwn:     option.HasOwnConfig,
			ClusterID: clusterID,
			SamePlace: option.SamePlace,
		},
		Report:  func(c snapshot.Check) { console.PrintCheck(s.out, c) },
		Waiting: s.Waiting,
		Shell:   func(ctx context.Context, line string) error { return cmdline.RunShell(ctx, line, nil, s.Stderr) },
	}
}

// wantsService reports whether systemd will run the daemon.
func (s *setup) wantsService() bool {
	return s.asksForService() && host.CheckUnitDir() == nil
}

func (s *setup) asksForService() bool {
	return s.print == "" && s.config == option.DefaultConfig && hostservice.HasSystemd()
}

// checkUnitDir returns an error if init would install the service, but the host takes no unit.
func (s *setup) checkUnitDir() error {
	err := host.CheckUnitDir()
	if err == nil || !s.asksForService() {
		return nil
	}
	return fail.WithHint(fail.Unsafef("cannot install the etcdha service: %v", err),
		"on that host, run %s without --hosts, and define a unit for this command with the tool that configures the host: %s",
		advice.Command("etcdha init"), advice.Command("etcdha daemon --config "+s.config))
}

// warnOfLimits says what etcdha cannot do on this host.
func (s *setup) warnOfLimits() {
	if err := s.checkUnitDir(); err != nil {
		console.PrintWarning(s.out, "service", advice.Hintf("%v; run the daemon from a unit that the host's own tool defines", err))
	}

	setup := etcdflags.OfHost("/")
	if setup.Path == "" && setup.Err == nil || setup.IsManaged() {
		return
	}
	if err := host.CheckManageable(setup); err != nil {
		console.PrintWarning(s.out, "host", advice.Hintf("%v; backups work, but restores and changes of members are done by hand: "+
			"docs/hosts.md#where-etcdha-cannot-manage-etcd", err))
	}
}

// previewTakeover returns an error if the store directory cannot be handed over to the service's user. It changes
// nothing.
func (s *setup) previewTakeover(dir string) error {
	if !s.wantsService() {
		return nil
	}

	isNeeded, err := hostservice.NeedsTakeover(dir)
	if s.DryRun && isNeeded {
		console.Printf(s.out, "Would give %s and its backups to the user %s.\n", dir, hostservice.User)
	}
	return err
}

// join implements [provision.JoinStep].
func (s *setup) join(ctx context.Context) error {
	if !s.wantsService() {
		return fail.WithHint(fail.Usagef("systemd is not running on that host"), "run the daemon in pods instead; see docs/kubernetes.md")
	}

	name := os.Getenv(provision.InstallationVariable)
	in := new(hostservice.Bundle)
	data, err := textfile.Read(name)
	if err == nil {
		err = json.Unmarshal(data, in)
	}
	if err != nil {
		return fmt.Errorf("read the installation: %w", err)
	}

	s.isQuiet = in.IsQuiet
	s.warnOfLimits()
	s.printUnfinished(ctx, new(config.File))
	return s.installer.Join(ctx, in, filepath.Join(filepath.Dir(name), "etc"), func() error {
		_, _, err := s.proveHost(ctx)
		return err
	})
}
