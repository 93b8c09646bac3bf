package hostservice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/deploy/systemd"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/clutter"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/mountpoint"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

const (
	unitFile     = "/etc/systemd/system/etcdha.service"
	dropInFile   = systemd.InitDropIn
	applyUnit    = "systemctl daemon-reload && systemctl try-restart etcdha"
	runtimeUnits = "/run/systemd/system"

	environmentFile       = systemd.EnvironmentFile
	environmentDropInFile = unitFile + ".d/init-environment.conf"

	// unitTimeout limits a systemctl command. It is longer than the service's TimeoutStopSec= plus a wait for the network.
	unitTimeout = 5 * time.Minute

	// startupWait is how long to wait before checking that a restarted daemon is still running. A daemon that cannot
	// start exits within this time. The wait is shorter than the unit's RestartSec=.
	startupWait = 2 * time.Second
)

// showUnit prints the unit of the service, with its drop-ins.
const showUnit advice.Command = "systemctl cat etcdha"

const dropIn = `# Written by etcdha init. The service reads this host's certificates, keys and db in place, so it sees renewed certificates.
# The capability that allows this also lets it read every other file that is visible in its systemd sandbox.
[Service]
CapabilityBoundingSet=CAP_DAC_READ_SEARCH
AmbientCapabilities=CAP_DAC_READ_SEARCH
PrivateUsers=no
`

const environmentDropIn = "# Written by etcdha init.\n[Service]\nEnvironmentFile=-" + environmentFile + "\n"

// Prepare installs the unit, and gives the service access to the files and stores in a configuration. dirs lists the
// paths of the directory stores. A running service is restarted only if its unit, its permissions or its binary have changed.
func (s *Installer) Prepare(ctx context.Context, f *config.File, dirs []string) error {
	if err := s.installUnit(ctx); err != nil {
		return err
	}

	for _, c := range f.Clusters {
		if err := s.checkReadable(c.Foreign.Store); err != nil {
			return err
		}
	}
	for _, dir := range dirs {
		if err := s.giveToService(User, dir); err != nil {
			return err
		}
	}

	if _, err := os.Stat(environmentFile); err == nil {
		if err := CreateFile(environmentDropInFile, environmentDropIn, publicMode); err != nil {
			return err
		}
	}

	changed, err := s.writeDropIn(dirs)
	if err != nil {
		return err
	}
	homesShown, err := s.showHomeFiles(f)
	if err != nil {
		return err
	}

	isReplaced := host.RunsReplacedProgram(ctx, "etcdha", programOf(LoadUnit()))
	if isReplaced {
		s.ok("daemon", "restarts with the new binary")
	}

	if !changed && !homesShown && !isReplaced {
		return nil
	}
	return s.Shell(ctx, applyUnit)
}

// Restart enables and restarts the service, so that it runs with the settings that [Installer.Prove] has tested. A
// reload would not pick up changes to environment variables or to the server settings.
func (s *Installer) Restart(ctx context.Context) error {
	hint := advice.Hintf("see the log for the cause: %s", advice.Command("journalctl -u etcdha -n 20"))
	for _, verb := range []string{"enable", "restart"} { // "systemctl enable" also reloads the unit files
		if err := systemctl(ctx, unitTimeout, verb, "etcdha"); err != nil {
			return fail.WithHint(err, "%s", hint)
		}
	}

	err := timer.Sleep(ctx, startupWait)
	if err == nil {
		err = systemctl(ctx, unitTimeout, "is-active", "etcdha")
	}
	if err != nil {
		return fail.WithHint(fmt.Errorf("the service exited after it started: %w", err), "%s", hint)
	}

	s.ok("service", "is enabled, and runs")
	return nil
}

// IsUp reports whether the service is enabled and running.
func IsUp(ctx context.Context) bool {
	return systemctl(ctx, unitTimeout, "is-active", "etcdha") == nil && systemctl(ctx, unitTimeout, "is-enabled", "etcdha") == nil
}

func systemctl(ctx context.Context, limit time.Duration, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	if printed, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(printed)))
	}
	return nil
}

// LoadUnit returns the service's unit with its drop-ins, or nil if the unit is not found.
func LoadUnit() *systemdunit.Service {
	return systemdunit.Host{FS: host.Root}.Lookup(filepath.Base(unitFile))
}

// programOf returns the path of the etcdha binary that unit starts. It returns "" if unit is nil or starts another
// program, such as a wrapper script.
func programOf(unit *systemdunit.Service) string {
	if unit == nil {
		return ""
	}

	commands, _ := unit.Commands() // systemd itself reports invalid command lines
	if len(commands) == 0 || filepath.Base(commands[0].Program) != programName {
		return ""
	}
	return commands[0].Program
}

// writeDropIn creates the service's drop-in if it is missing, and adds a ReadWritePaths= line for each directory that
// the service cannot write to yet.
func (s *Installer) writeDropIn(dirs []string) (changed bool, err error) {
	old, err := textfile.Read(dropInFile)
	content := string(old) + "\n[Service]\n"
	isNew := errors.Is(err, fs.ErrNotExist)
	if isNew {
		content = dropIn
	} else if err != nil {
		return false, err
	}

	missing := readOnlyDirs(dirs, content)
	for _, dir := range missing {
		// The "-" prefix lets the service start even if the store's network share is not mounted. The daemon can then
		// report the problem.
		content += "ReadWritePaths=" + unitQuote("-"+dir) + "\n"
	}

	switch still := readOnlyDirs(dirs, content); {
	case len(still) > 0:
		return false, fail.WithHint(fail.Usagef(
			"the service is not allowed to write to %s. etcdha grants that access in the drop-in %s, but another drop-in overrides that setting",
			still[0], dropInFile),
			"add ReadWritePaths=%s to the last file that %s shows", unitQuote("-"+still[0]), showUnit)
	case isNew:
		if err := CreateFile(dropInFile, content, publicMode); err != nil {
			return false, err
		}
		s.ok("service", "%s lets the service read this host's certificates and keys", dropInFile)
	case len(missing) > 0:
		if err := host.WriteFile(dropInFile, content); err != nil {
			return false, err
		}
		s.ok("service", "%s now lets the service write to %s", dropInFile, strings.Join(missing, ", "))
	}

	return isNew || len(missing) > 0, nil
}

// readOnlyDirs returns the directories in dirs that the service's ReadWritePaths= does not cover. It assumes that the
// service's drop-in has the given content.
func readOnlyDirs(dirs []string, content string) []string {
	h := systemdunit.Host{FS: host.Root, Changed: map[string]string{dropInFile: content}}
	service, _ := h.Load(cmp.Or(h.Find(filepath.Base(unitFile)), unitFile)) // systemd itself reports invalid unit files

	isWritable := func(dir string) bool {
		return slices.ContainsFunc(service.List("ReadWritePaths"), func(allowed string) bool {
			return isWithin(dir, strings.TrimLeft(allowed, "-+"))
		})
	}
	return slices.DeleteFunc(slices.Clone(dirs), isWritable)
}

// isWithin reports whether dir exists and is equal to or inside parent. Like systemd, it follows symbolic links.
func isWithin(dir, parent string) bool {
	dir, dirErr := filepath.EvalSymlinks(dir)
	parent, parentErr := filepath.EvalSymlinks(parent)
	inside, err := filepath.Rel(parent, dir)
	return cmp.Or(dirErr, parentErr, err) == nil && filepath.IsLocal(inside)
}

// checkReadable returns an error if the service would be unable to read a store of another tool's snapshots. It detects
// directories that the systemd sandbox hides, and credentials that exist only in this shell's environment.
func (s *Installer) checkReadable(store config.Store) error {
	kind, u, known := kinds.Find(store.URL)
	if store.URL == "" || !known {
		return nil
	}

	if store.IsDirectory() && isHidden(u.Path+"/") {
		return fail.WithHint(fail.Usagef("systemd sandboxing prevents the service from accessing %s", u.Path),
			"configure the other backup tool to write under /var, or bind-mount its directory there")
	}

	isExported := func(secret storage.Secret) bool { return kind.Credentials.Getenv(secret.Name) != "" }
	if len(store.Credentials) == 0 && slices.ContainsFunc(kind.Credentials.Secrets, isExported) {
		return fail.WithHint(fail.Usagef("the store %s uses credentials from this shell, which the service will not have", store.Name),
			"add the credentials to the store's settings in %s; see docs/daemon-config.md#stores", s.Config)
	}
	return nil
}

// installUnit creates the service's user and unit file, as installing an etcdha package would. If the unit already
// exists, it is updated instead.
func (s *Installer) installUnit(ctx context.Context) error {
	if exec.CommandContext(ctx, "systemctl", "cat", "etcdha.service").Run() == nil {
		return s.updateUnit(ctx)
	}

	self := s.Program
	if err := s.Shell(ctx, systemd.AddUser); err != nil {
		return err
	}

	if isHidden(self) {
		path, err := host.PlaceProgram(programName, "")
		if err != nil {
			return err
		}
		return fail.WithHint(fail.Usagef("systemd sandboxing prevents the service from accessing %s", self),
			"%s", advice.Commandf("install -D %s %s && %[2]s init", text.Quote(self), path))
	}
	return CreateFile(unitFile, systemd.UnitFor(unitQuote(self)), publicMode)
}

// updateUnit updates the unit file to this version of etcdha, as a package upgrade would.
func (s *Installer) updateUnit(ctx context.Context) error {
	old, _ := textfile.Read(unitFile) // the file is missing if a package provides the unit
	unit := systemd.Updated(string(old))
	if unit == string(old) {
		return nil
	}

	if err := host.WriteFile(unitFile, unit); err != nil {
		return err
	}

	s.ok("service", "updated %s to this version of etcdha", unitFile)
	return s.Shell(ctx, applyUnit)
}

// isHidden reports whether the unit's ProtectHome= or PrivateTmp= setting hides path from the service.
func isHidden(path string) bool {
	hidden := []string{"/root/", "/home/", "/tmp/", "/var/tmp/"}
	return slices.ContainsFunc(hidden, func(dir string) bool { return strings.HasPrefix(path, dir) })
}

// unitQuote quotes a path for use in a unit file. See systemd.syntax(7).
func unitQuote(path string) string { return strconv.Quote(strings.ReplaceAll(path, "%", "%%")) }

// giveToService makes the service's user the owner of a directory store, if the store is empty or only root has written
// to it. Files that root writes to the store later get the owner of their directory.
//
// A network share may reject the change of owner, or map user IDs. [Installer.Prove] shows whether the service can
// write to the store.
func (s *Installer) giveToService(userName, dir string) error {
	if isHidden(dir) {
		return fail.WithHint(fail.Usagef("systemd sandboxing prevents the service from accessing %s", dir),
			"set the store to a directory such as /var/backups/etcd in %s", s.Config)
	}
	if err := mountpoint.Check(dir); err != nil {
		return fail.As(storage.ErrUnavailable, err)
	}

	// Reject symbolic links that root does not own. Such a link could redirect the chown to any empty directory.
	for above := dir; above != filepath.Dir(above); above = filepath.Dir(above) {
		if info, err := os.Lstat(above); err == nil && info.Mode()&fs.ModeSymlink != 0 && ownerOf(info) != 0 {
			return fail.WithHint(fail.Unsafef("%s is a link that root does not own", above),
				"if you have made it: %s", advice.Commandf("chown -h root %s", text.Quote(above)))
		}
	}

	uid, gid, err := lookupIDs(userName)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}

	entries, err := os.ReadDir(dir)
	hasFiles := slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !clutter.Is(e.Name()) })
	switch {
	case errors.Is(err, fs.ErrPermission):
		// Even root can be denied access on a network share that maps root to another user. Leave the owner unchanged.
		return nil
	case err != nil:
		return err
	case !hasFiles:
		_ = os.Chown(dir, uid, gid)
		return nil
	}

	store, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer store.Close()

	changed, err := takeover{store: store, uid: uid, gid: gid}.run()
	if changed {
		s.ok("service", "%s and its backups now belong to the user %s", dir, userName)
	}
	return err
}
