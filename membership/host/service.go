package host

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const (
	// UnitDir is the directory in which units are installed and enabled.
	UnitDir = "/etc/systemd/system"

	// UnitFile is the path of the etcd unit that etcdha writes on a host that has no such unit.
	UnitFile = UnitDir + "/etcd.service"
)

// ErrStartsLater means that etcdha runs in the ExecStartPre= of etcd's unit. etcd can start only after etcdha has exited.
var ErrStartsLater = errors.New("systemd will start etcd after this command exits")

// Service controls this host's etcd while it joins a cluster.
type Service struct {
	Control

	// Setup describes how the host runs etcd. Setup.Path is "" if etcd has no manifest or unit yet.
	Setup *etcdflags.Setup

	IsUnit bool // etcd runs as a systemd unit

	// IsForeign is true if etcdha does not start etcd itself. etcdha only writes etcd's settings to the file named by the
	// --out flag, and another tool starts etcd from that file.
	IsForeign bool

	// Guards is true if a new member must be configured, once it has joined, to refuse to start without data; see [Guarded].
	// If Guards is false, that is done only for an etcd that had this configuration before the join.
	Guards bool

	DataDir, WALDir string
}

// Files returns the paths of the db and the WAL.
func (s *Service) Files() datadir.Files {
	files := datadir.In(s.DataDir)
	files.WAL = cmp.Or(s.WALDir, files.WAL)
	return files
}

// reread reloads s.Setup from disk, because etcd's manifest may have been moved or created since the last read.
func (s *Service) reread() {
	if !s.IsForeign {
		s.Setup = s.Setup.Reread()
	}
}

func (s *Service) program() *Program {
	s.reread()
	p := etcdOf(s.Setup, s.IsUnit, s.DataDir)
	if s.IsForeign {
		p.manager = nil
	}
	return p
}

// Stop stops etcd and disables its automatic start, so that etcd cannot come up before the cluster is ready for it to join.
func (s *Service) Stop(ctx context.Context) error {
	p := s.program()
	// If etcdha is running as the unit's ExecStartPre= command, do not stop the unit, because that would kill etcdha.
	if s.IsUnit && IsBeforeStart(ctx, s.Setup.Name) {
		p.manager = nil
	}
	return s.Control.Stop(ctx, p)
}

// Start starts the etcd of a member that has its data. If etcdha itself is running as the ExecStartPre= command of etcd's
// unit, Start leaves the start to systemd and returns [ErrStartsLater].
func (s *Service) Start(ctx context.Context) error {
	if s.IsUnit && IsBeforeStart(ctx, s.Setup.Name) {
		return cmp.Or(ReloadUnits(ctx), ErrStartsLater)
	}
	return s.Control.Start(ctx, s.program())
}

// IsAside reports whether etcd's manifest is outside kubelet's directory. The container may still run until kubelet stops it.
func (s *Service) IsAside() bool {
	s.reread()
	return s.Setup.Image != "" && filepath.Dir(s.Setup.Path) != staticpod.Dir
}

// StartNew starts the etcd of a newly added member. initialCluster has the form NAME=PEER-URL,...
//
// This host's etcd may have been guarded, that is, configured to refuse to start without data. If so, StartNew restores
// that configuration once etcd has received its data.
func (s *Service) StartNew(ctx context.Context, initialCluster string) error {
	s.reread()
	if s.Setup.Path != "" {
		if err := s.join(initialCluster); err != nil {
			return err
		}
	}

	if s.IsUnit {
		if err := allowSlowStart(s.Setup.Name); err != nil {
			return err
		}
	}
	if err := s.prepareDirectories(ctx); err != nil {
		return err
	}

	if !HasContent(s.guardMarker()) {
		return s.startLearner(ctx)
	}
	if err := s.Start(ctx); err != nil {
		return err
	}
	return s.GuardAgain(ctx)
}

// join changes the manifest or unit so that its etcd joins the cluster.
func (s *Service) join(cluster string) error {
	name, text, err := s.Setup.Joining(cluster)
	if wasGuarded := name != "" && isGuarded(s.Setup); err == nil && (s.Guards || wasGuarded) {
		err = WriteFile(s.guardMarker(), "Once etcd has its data, `etcdha member join` will make the settings of `etcdha member guard`.\n")
	}
	if err != nil || name == "" {
		return err
	}

	if err := WriteFile(name, text); err != nil {
		return err
	}
	s.Did(name + " now makes etcd join the existing cluster instead of bootstrapping a new one")
	return nil
}

// isGuarded reports whether an etcd refuses to start without data, as it does after the edit from [Guarded]. Such an
// etcd bootstraps no cluster, and its flags name no other member.
func isGuarded(s *etcdflags.Setup) bool {
	name, _ := etcdflags.Value(s.Flags, "name")
	return etcdflags.IsGuarded(append([]string{"--name=" + DefaultName}, s.Flags...), cmp.Or(name, DefaultName))
}

// NeedsGuard reports whether this host's etcd still needs the edit from [Guarded], which makes etcd refuse to start without
// data. It returns false if the host has no etcd manifest or unit that etcdha may edit.
func NeedsGuard(s *etcdflags.Setup) bool {
	isEditable := s.Path != "" && s.Err == nil && s.CheckEditable() == nil
	return isEditable && !isGuarded(s)
}

// guardMarker returns the path of a marker file. The file records that an edit is still due: once etcd has joined the
// cluster, it must be configured to refuse to start without data; see [Guarded]. The edit has to wait because it removes the
// other members from --initial-cluster, and etcd needs them there in order to join.
func (s *Service) guardMarker() string {
	if s.IsUnit {
		return "/etc/systemd/system/." + s.Setup.Name + "-was-guarded"
	}
	return staticpod.AsideDir + "/." + s.Setup.Name + "-was-guarded"
}

// GuardAgain restores the setting that makes etcd refuse to start without data; see [Guarded]. The setting is turned off
// while etcd joins a cluster. GuardAgain waits until etcd has received the member list, and then edits etcd's manifest or
// unit. Editing a manifest restarts etcd, so call GuardAgain while the member is still a learner.
func (s *Service) GuardAgain(ctx context.Context) error {
	if isDue := !s.IsForeign && HasContent(s.guardMarker()); !isDue || s.IsUnit && IsBeforeStart(ctx, s.Setup.Name) {
		return nil
	}

	var own *dbfile.Member
	p := s.program()
	before, _ := p.manager.state(ctx) // the wait below reports an unreachable container runtime
	starting := s.startProbe(ctx, p, before)
	err := s.await(ctx, p, func() (string, error) {
		own = s.ownMember(ctx)
		if own != nil {
			return "", nil
		}
		_, exits := starting()
		return "etcd has not received the data of the cluster yet", exits
	})
	if err != nil {
		return err
	}

	name, text, err := Guarded(s.Setup, &membership.Member{Listed: membership.Listed{Name: own.Name, PeerURLs: own.PeerURLs}})
	if err == nil && name != "" {
		err = WriteFile(name, text)
		if err == nil {
			s.Did(name + " is guarded against an empty disk")
		}
	}
	if err != nil {
		return err
	}

	// Start applies the edit. For a static pod, it replaces the container that was started from the old manifest. For a unit,
	// it makes systemd reload the unit file.
	if err := s.Start(ctx); err != nil {
		return err
	}
	return os.Remove(s.guardMarker())
}

// ownMember returns the entry for this host's member from the member list in the local db. It returns nil while that entry
// has no name. A joining etcd publishes its name only after it has applied the membership changes, so a name shows that the
// list is up to date.
//
// etcd 3.5 may never write the name to the db. For that version, ownMember takes the name from etcd's flags.
func (s *Service) ownMember(ctx context.Context) *dbfile.Member {
	owner, err := s.Files().Owner()
	if err != nil {
		return nil
	}

	db := ReadDB(ctx, slog.New(slog.DiscardHandler), s.Files().DB)
	for _, m := range db.Members {
		if m.Name == "" && db.ClusterVersion == "3.5.0" {
			m.Name = s.Setup.Value("name")
		}
		if m.ID == owner.Member && m.Name != "" {
			return &m
		}
	}
	return nil
}
