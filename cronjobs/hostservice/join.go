package hostservice

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// installedProgram is where a host without etcdha gets it.
const installedProgram = "/usr/local/bin/etcdha"

// Join gives this host the installation that another host has sent, and starts the service. Every refusal comes before the first change.
//
// Join examines the bundle in tempDir, which the caller removes. It calls prove once the files are in place, and puts the old files
// back if prove fails or the service does not start.
func (s *Installer) Join(ctx context.Context, in *Bundle, tempDir string, prove func() error) error {
	changes, err := s.planJoin(ctx, in)
	if err != nil {
		return err
	}
	if err := s.checkReached(ctx, in, tempDir); err != nil {
		return err
	}
	if err := s.installProgram(ctx); err != nil {
		return err
	}
	if err := s.tryChanges(changes, prove); err != nil {
		return errors.Join(err, s.undo(changes))
	}
	return s.restartOrUndo(ctx, changes)
}

// restartOrUndo puts the files and the service back as they were, if the service does not start.
func (s *Installer) restartOrUndo(ctx context.Context, changes []change) error {
	back := []string{"stop"}
	if systemctl(ctx, unitLimit, "is-active", "etcdha") == nil {
		back = []string{"restart"}
	}
	if systemctl(ctx, unitLimit, "is-enabled", "etcdha") != nil {
		back = append(back, "disable")
	}
	err := s.Restart(ctx)
	if err == nil {
		return nil
	}
	ctx = context.WithoutCancel(ctx)
	err = errors.Join(err, s.undo(changes), systemctl(ctx, unitLimit, "daemon-reload"))
	for _, verb := range back {
		err = errors.Join(err, systemctl(ctx, unitLimit, verb, "etcdha"))
	}
	return err
}

// A change is a file of the installation that this host has with another content, or not at all.
type change struct {
	name     string
	old, new []byte // old is nil for a new file
	// A copy keeps the time of the edit, so that any two hosts can compare their files.
	oldTime, newTime time.Time
}

// planJoin returns the configuration last, so that it never names a missing file.
func (s *Installer) planJoin(ctx context.Context, in *Bundle) (changes []change, _ error) {
	identities, err := s.checkReplaced(ctx, in)
	if err != nil {
		return nil, err
	}
	dir, last := filepath.Split(s.Config)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(in.Files)), func(name string) bool { return name == last })
	for _, name := range append(names, last) {
		path := filepath.Join(dir, name)
		c := change{name: path, oldTime: modified(path), newTime: in.Modified[name]}
		if c.old, err = textfile.Read(c.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if c.new, err = keepKeys(c.name, c.old, in.Files[name], slices.Contains(identities, c.name)); err != nil {
			return nil, err
		}
		if c.old == nil || !bytes.Equal(c.old, c.new) {
			changes = append(changes, c)
		}
	}
	return changes, s.checkNotOlder(changes, identities)
}

// checkNotOlder keeps a host that has missed a change from undoing it elsewhere. Identity files are merged, and lose nothing.
func (s *Installer) checkNotOlder(changes []change, identities []string) error {
	if exists, err := s.Settings.IsOwn(s.Config); err != nil || !exists {
		return err
	}
	var newer []string
	for _, c := range changes {
		if c.oldTime.After(c.newTime) && !slices.Contains(identities, c.name) {
			newer = append(newer, text.Quote(c.name))
		}
	}
	if len(newer) == 0 {
		return nil
	}
	return fail.WithHint(fail.Unsafef("that host has newer files: %s", strings.Join(newer, ", ")),
		otherWay+"\nif this host has the right files, mark them as newer by running here: touch %s", strings.Join(newer, " "))
}

// checkReplaced judges the configuration that this host has, and returns its identity files.
func (s *Installer) checkReplaced(ctx context.Context, in *Bundle) (identities []string, _ error) {
	const hint = "if that host's etcdha configuration is no longer needed, run on that host: mv %s %[1]s.old"
	dir := filepath.Dir(s.Config)
	if exists, err := s.Settings.IsOwn(s.Config); err != nil || !exists {
		return nil, err
	}
	old, err := s.Settings.Read(s.Config)
	if err != nil {
		return nil, fail.ReplaceHint(err, hint, dir)
	}
	for _, c := range old.Clusters {
		if !in.continues(c, s.Settings.ClusterID(ctx, c), s.Settings.SamePlace) {
			return nil, fail.WithHint(fail.Unsafef("that host already has a configuration, %s, which is for another cluster (%s)",
				s.Config, c.Name), hint, dir)
		}
		if err := in.checkRecipients(c, dir); err != nil {
			return nil, err
		}
		identities = append(identities, c.Encryption.IdentityFiles...)
	}
	return identities, nil
}

// checkReached refuses a host on which the endpoints lead to another cluster. It unpacks the installation into a temporary directory.
func (s *Installer) checkReached(ctx context.Context, in *Bundle, dir string) error {
	for name, content := range in.Files {
		if err := replaceFile(filepath.Join(dir, name), bytes.NewReader(content), secret); err != nil {
			return err
		}
	}
	f, err := s.Settings.Read(filepath.Join(dir, filepath.Base(s.Config)))
	if err != nil {
		return err
	}
	if err := checkAddresses(ctx, f.Path); err != nil {
		return err
	}
	for _, c := range f.Clusters { // the proof explains why a cluster does not answer
		if got, want := s.Settings.ClusterID(ctx, c), in.Clusters[c.Name].ID; got != 0 && want != 0 && got != want {
			return fail.WithHint(fail.Unsafef("on the host being set up, the etcd endpoints lead to another cluster: "+
				"the cluster id there is %x, not %x", got, want),
				"list only this cluster's nodes in --hosts")
		}
	}
	return nil
}

// checkAddresses refuses a configuration that is bound to another host.
func checkAddresses(ctx context.Context, name string) error {
	f, err := config.Read(name, config.WithoutSecrets()) // without what this host would add
	if err != nil {
		return err
	}
	isElsewhere := func(address string) bool {
		fitsAll := address == "" || net.ParseIP(address).IsUnspecified() || strings.Contains(address, config.Placeholder)
		return !fitsAll && !host.IsNamed(ctx, address)
	}
	if address, port, _ := f.Server.HostPort(); port != 0 && isElsewhere(address) {
		return fail.WithHint(fail.Usagef("server.listen is %s, which is not an address of the host being set up", f.Server.Listen),
			`all nodes share one configuration, so use ":%d" or "127.0.0.1:%[1]d"`, port)
	}
	for _, c := range f.Clusters {
		if strings.HasPrefix(c.Local, "http") && slices.ContainsFunc(etcdclient.Hosts(c.Local), isElsewhere) {
			return fail.WithHint(fail.Usagef(`the "local" setting is %s, which is not an address of the host being set up`, c.Local),
				`all nodes share one configuration, so "local" must be valid on every node. Set it to a loopback URL, or remove it `+
					"so that each daemon finds its own member")
		}
	}
	return nil
}

// installProgram replaces no other version, which a package may own.
func (s *Installer) installProgram(ctx context.Context) error {
	if found, err := exec.LookPath(cmp.Or(programOf(LoadUnit()), "etcdha")); err == nil {
		s.Program = found
		return s.checkVersion(ctx, found)
	}
	self, err := os.Open(s.Program)
	if err != nil {
		return err
	}
	defer self.Close()
	s.Program = cmp.Or(programOf(LoadUnit()), installedProgram)
	if err := replaceFile(s.Program, self, 0o755); err != nil {
		return fail.WithHint(err, "install etcdha there: docs/install.md")
	}
	s.ok("program", "%s is installed", s.Program)
	return nil
}

func (s *Installer) tryChanges(changes []change, prove func() error) error {
	var names []string
	for _, c := range changes {
		if err := replaceDated(c.name, c.new, c.newTime); err != nil {
			return err
		}
		names = append(names, filepath.Base(c.name))
	}
	s.ok("configuration", "files written: %s", cmp.Or(strings.Join(names, ", "), "none (already up to date)"))
	return prove()
}

// undo lets the daemon of this host go on as before.
func (s *Installer) undo(changes []change) (err error) {
	for _, c := range slices.Backward(changes) {
		if c.old == nil {
			err = errors.Join(err, s.removeNew(c.name))
			continue
		}
		failed := replaceDated(c.name, c.old, c.oldTime)
		if err = errors.Join(err, failed); failed == nil {
			s.doubt("configuration", "%s was rolled back to its previous content", c.name)
		}
	}
	return err
}

// removeNew accepts a file that was not written yet.
func (s *Installer) removeNew(name string) error {
	switch err := os.Remove(name); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	s.doubt("configuration", "%s is removed again", name)
	if name == environmentFile {
		return s.removeNew(environmentDropInFile)
	}
	return nil
}
