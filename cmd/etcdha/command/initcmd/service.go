package initcmd

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/deploy/systemd"
	"github.com/etcdha/etcdha/internal/clutter"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/mountpoint"
	"github.com/etcdha/etcdha/internal/systemdunit"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

const (
	unitFile     = "/etc/systemd/system/etcdha.service"
	dropInFile   = unitFile + ".d/init.conf"
	startService = "systemctl enable --now etcdha"
	joinNode     = "tar -C / -c etc/etcdha | ssh root@NODE 'tar -C / -x && etcdha init && " + startService + "'"
)

const dropIn = `# Written by etcdha init. The service reads the certificates, the keys and the db of this host where they are,
# and so sees renewed ones. The price is that it can read every file that its sandbox shows.
[Service]
CapabilityBoundingSet=CAP_DAC_READ_SEARCH
AmbientCapabilities=CAP_DAC_READ_SEARCH
PrivateUsers=no
`

// wantsService reports whether systemd will run the daemon.
func (s *setup) wantsService() bool {
	return s.print == "" && s.config == option.DefaultConfig && option.IsDir("/run/systemd/system")
}

// prepareService lets the service use the files of a configuration. It restarts the service only if that runs without these rights.
func (s *setup) prepareService(ctx context.Context, f *config.File) error {
	if err := s.installUnit(ctx); err != nil {
		return err
	}
	for _, c := range f.Clusters {
		if err := s.checkReadable(c.Foreign.Store); err != nil {
			return err
		}
	}
	var dirs []string
	for _, store := range f.Stores {
		if _, u, _ := kinds.Find(store.URL); store.IsDirectory() {
			if err := giveToService(u.Path); err != nil {
				return err
			}
			dirs = append(dirs, u.Path)
		}
	}
	if changed, err := s.writeDropIn(dirs); err != nil || !changed {
		return err
	}
	return cmdline.RunShell(ctx, "systemctl daemon-reload && systemctl try-restart etcdha", nil, s.Stderr)
}

// writeDropIn creates the drop-in, or appends the directories in which the service may not write yet.
func (s *setup) writeDropIn(dirs []string) (changed bool, err error) {
	old, err := os.ReadFile(dropInFile)
	content, isNew := string(old)+"\n[Service]\n", errors.Is(err, fs.ErrNotExist)
	if isNew {
		content = dropIn
	} else if err != nil {
		return false, err
	}
	missing := readOnly(dirs, content)
	for _, dir := range missing {
		// The dash lets the service start while the share of a store is not mounted, so that it can report that.
		content += "ReadWritePaths=" + inUnit("-"+dir) + "\n"
	}
	switch still := readOnly(dirs, content); {
	case len(still) > 0:
		return false, fail.WithHint(fail.Usagef("the service may not write to %s: another drop-in overrides %s", still[0], dropInFile),
			"add ReadWritePaths=%s to the last file that systemctl cat etcdha shows", inUnit("-"+still[0]))
	case isNew:
		if err := (file{dropInFile, content}).create(public); err != nil {
			return false, err
		}
		s.ok("service", "%s lets it read the certificates and keys of this host", dropInFile)
	case len(missing) > 0:
		if err := host.WriteFile(dropInFile, content); err != nil {
			return false, err
		}
		s.ok("service", "%s now lets it write to %s", dropInFile, strings.Join(missing, ", "))
	}
	return isNew || len(missing) > 0, nil
}

// readOnly returns the directories that no ReadWritePaths= of the service has, if the drop-in has this content.
func readOnly(dirs []string, content string) []string {
	h := systemdunit.Host{FS: host.Root, Changed: map[string]string{dropInFile: content}}
	service, _ := h.Load(cmp.Or(h.Find(filepath.Base(unitFile)), unitFile)) // systemd reports a file that it cannot use
	return slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool {
		return slices.ContainsFunc(service.List("ReadWritePaths"), func(allowed string) bool {
			return isWithin(dir, strings.TrimLeft(allowed, "-+"))
		})
	})
}

// isWithin reports whether an existing directory is parent or is below it. Like systemd, it follows links.
func isWithin(dir, parent string) bool {
	dir, dirErr := filepath.EvalSymlinks(dir)
	parent, parentErr := filepath.EvalSymlinks(parent)
	inside, err := filepath.Rel(parent, dir)
	return cmp.Or(dirErr, parentErr, err) == nil && filepath.IsLocal(inside)
}

// checkReadable looks for what this process has, and the service would lack, to read the snapshots of another tool.
func (s *setup) checkReadable(store config.Store) error {
	kind, u, known := kinds.Find(store.URL)
	if store.URL == "" || !known {
		return nil
	}
	if store.IsDirectory() && isHidden(u.Path+"/") {
		return fail.WithHint(fail.Usagef("the sandbox of the service hides %s", u.Path), "let the other tool write below /var, or bind-mount its directory there")
	}
	isExported := func(secret storage.Secret) bool { return kind.Credentials.Getenv(secret.Name) != "" }
	if len(store.Secrets()) == 0 && slices.ContainsFunc(kind.Credentials.Secrets, isExported) {
		return fail.WithHint(fail.Usagef("the store %s has its credentials from this shell, which the service will not have", store.Name),
			"name them in %s: docs/daemon-config.md#stores", s.config)
	}
	return nil
}

// installUnit does what a package does, for a binary that was installed without one.
func (s *setup) installUnit(ctx context.Context) error {
	if exec.CommandContext(ctx, "systemctl", "cat", "etcdha.service").Run() == nil {
		return nil
	}
	self, err := os.Executable()
	if err := cmp.Or(err, cmdline.RunShell(ctx, systemd.AddUser, nil, s.Stderr)); err != nil {
		return err
	}
	unit := strings.Replace(systemd.Unit, "=/usr/bin/etcdha ", "="+inUnit(self)+" ", 1)
	if isHidden(self) {
		return fail.WithHint(fail.Usagef("the sandbox of the service hides %s", self), "install %s /usr/local/bin && /usr/local/bin/etcdha init", text.Quote(self))
	}
	return file{unitFile, unit}.create(public)
}

// isHidden reports whether ProtectHome or PrivateTmp of the unit hide a path.
func isHidden(path string) bool {
	return slices.ContainsFunc([]string{"/root/", "/home/", "/tmp/", "/var/tmp/"}, func(dir string) bool { return strings.HasPrefix(path, dir) })
}

// inUnit quotes a path as systemd.syntax(7) says.
func inUnit(path string) string { return strconv.Quote(strings.ReplaceAll(path, "%", "%%")) }

// giveToService makes the user of the service the owner of an empty store. Root gives each object to the owner of its directory.
func giveToService(dir string) error {
	if isHidden(dir) {
		return fail.WithHint(fail.Usagef("the sandbox of the service hides %s", dir), "write a directory such as /var/backups/etcd into %s", option.DefaultConfig)
	}
	if err := mountpoint.Check(dir); err != nil {
		return fail.As(storage.ErrUnavailable, err)
	}
	owner, err := user.Lookup("etcdha")
	if err := cmp.Or(err, os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	uid, uidErr := strconv.Atoi(owner.Uid)
	gid, gidErr := strconv.Atoi(owner.Gid)
	info, statErr := os.Stat(dir)
	entries, readErr := os.ReadDir(dir)
	if err := cmp.Or(uidErr, gidErr, statErr, readErr); err != nil || int(info.Sys().(*syscall.Stat_t).Uid) == uid {
		return err
	}
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !clutter.Is(e.Name()) }) {
		return fail.WithHint(fail.Unsafef("%s has files, and does not belong to the user of the service", dir), "if it has only backups: chown -R etcdha: %s && etcdha init", text.Quote(dir))
	}
	return os.Chown(dir, uid, gid)
}
