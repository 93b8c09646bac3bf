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

// UnitFile is the path of the etcd unit that etcdha writes on a host that has no such unit.
const UnitFile = "/etc/systemd/system/etcd.service"

// ErrStartsLater means that etcdha runs in the ExecStartPre= of etcd's unit. etcd can start only after etcdha has exited.
var ErrStartsLater = errors.New("systemd will start etcd after this command exits")

// Service controls this host's etcd while it joins a cluster.
type Service struct {
	Control
	Setup           *etcdflags.Setup // its Path is "" if the host has no manifest or unit yet
	IsUnit          bool             // another tool runs etcd, using the file that etcdha's --out flag writes
	IsForeign       bool             // another tool runs etcd, from the file that --out writes
	Guards          bool             // always make a new member refuse to start without data; see [Guarded]
	DataDir, WALDir string
}

// Files returns the paths of the db and the WAL.
func (s *Service) Files() datadir.Files {
	files := datadir.In(s.DataDir)
	files.WAL = cmp.Or(s.WALDir, files.WAL)
	return files
}

// reread reloads the setup, because the manifest may have been moved or created.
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

// Stop ends etcd, and makes sure that nothing starts it before it may join the cluster.
func (s *Service) Stop(ctx context.Context) error {
	p := s.program()
	if s.IsUnit && IsBeforeStart(ctx, s.Setup.Name) { // stopping the unit would end this process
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

// StartNew starts the etcd of a newly added member. The parameter cluster has the form NAME=PEER-URL,...
//
// This host's etcd may have been guarded, that is, configured to refuse to start without data. If so, StartNew restores
// that configuration once etcd has received its data.
func (s *Service) StartNew(ctx context.Context, cluster string) error {
	s.reread()
	if s.Setup.Path != "" {
		if err := s.join(cluster); err != nil {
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

// NeedsGuard reports whether this host has an etcd that is not guarded, and that etcdha may change.
func NeedsGuard(s *etcdflags.Setup) bool { return s.Path != "" && s.Err == nil && !isGuarded(s) }

// guardMarker returns the path of a marker file. The file is a reminder to guard etcd after it has joined, that is, to
// make it refuse to start without data; see [Guarded]. etcd cannot be guarded during the join, because a guarded etcd's
// flags omit the other members, and a joining etcd needs them.
func (s *Service) guardMarker() string {
	if s.IsUnit {
		return "/etc/systemd/system/." + s.Setup.Name + "-was-guarded"
	}
	return staticpod.AsideDir + "/." + s.Setup.Name + "-was-guarded"
}

// GuardAgain configures a joining etcd to refuse to start without data again; see [Guarded]. That setting is off during
// the join. GuardAgain first waits until etcd's db lists the members. The new setting restarts a static pod, so call
// GuardAgain while the member is still a learner.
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

	// Start replaces the container of the old manifest, or makes systemd reload the unit.
	if err := s.Start(ctx); err != nil {
		return err
	}
	return os.Remove(s.guardMarker())
}

// ownMember looks up this host's member in the member list of the local db. It returns nil until the member has a name
// there. The name shows that etcd has applied the membership changes, because etcd publishes its name only afterward. etcd
// 3.5 may never write the name to the db, so for that version ownMember takes the name from etcd's flags.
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
