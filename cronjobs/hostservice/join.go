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
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// Join installs a bundle from another host on this host, and starts the service. All safety checks run before the first change.
//
// Join examines the bundle in tempDir, which the caller must remove. It calls prove once the new files are in place. If
// prove fails or the service does not start, Join restores the old files.
func (s *Installer) Join(ctx context.Context, in *Bundle, tempDir string, prove func() error) error {
	changes, err := s.planJoin(ctx, in)
	if err != nil {
		return err
	}
	if err := s.checkSameCluster(ctx, in, tempDir); err != nil {
		return err
	}

	if err := s.installProgram(ctx, in.Program); err != nil {
		return err
	}
	if err := s.tryChanges(changes, prove); err != nil {
		return errors.Join(err, s.undo(changes))
	}

	return s.restartOrUndo(ctx, changes)
}

// restartOrUndo restarts the service. If the service does not start, it restores the old files and the previous state
// of the service.
func (s *Installer) restartOrUndo(ctx context.Context, changes []change) error {
	// Determine the systemctl commands that would restore the current state.
	undoVerbs := []string{"stop"}
	if systemctl(ctx, unitTimeout, "is-active", "etcdha") == nil {
		undoVerbs = []string{"restart"}
	}
	if systemctl(ctx, unitTimeout, "is-enabled", "etcdha") != nil {
		undoVerbs = append(undoVerbs, "disable")
	}

	err := s.Restart(ctx)
	if err == nil {
		return nil
	}

	ctx = context.WithoutCancel(ctx)
	err = errors.Join(err, s.undo(changes), systemctl(ctx, unitTimeout, "daemon-reload"))
	for _, verb := range undoVerbs {
		err = errors.Join(err, systemctl(ctx, unitTimeout, verb, "etcdha"))
	}
	return err
}

// A change describes a file that [Installer.Join] must create or replace on this host.
type change struct {
	name     string
	old, new []byte // old is nil for a new file

	// oldTime and newTime are modification times. Copies keep the time of the original, so that any two hosts can tell
	// whose file is newer.
	oldTime, newTime time.Time
}

// planJoin returns the file changes that are needed to install the bundle, in the order of [inSafeOrder].
func (s *Installer) planJoin(ctx context.Context, in *Bundle) (changes []change, _ error) {
	identities, err := s.checkReplaceable(ctx, in)
	if err != nil {
		return nil, err
	}

	dir := filepath.Dir(s.Config)
	for _, name := range slices.Sorted(maps.Keys(in.Files)) {
		path := filepath.Join(dir, name)
		c := change{name: path, oldTime: modTime(path), newTime: in.Modified[name]}
		c.old, err = textfile.Read(c.name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}

		c.new, err = mergeKeys(c.name, c.old, in.Files[name], slices.Contains(identities, c.name))
		if err != nil {
			return nil, err
		}

		if c.old == nil || !bytes.Equal(c.old, c.new) {
			changes = append(changes, c)
		}
	}

	return inSafeOrder(changes, s.Config), s.checkNotOlder(changes, identities)
}

// inSafeOrder returns the changes in the order in which they must be written while a daemon may take a backup.
//
// New files come before the configuration, so that it never refers to a missing file. Replaced files come after it, because a backup
// encrypts the secrets to the recovery key that the configuration names. A retired recovery key must not get the new secrets.
func inSafeOrder(changes []change, configFile string) []change {
	var added, configuration, replaced []change
	for _, c := range changes {
		switch {
		case c.name == configFile:
			configuration = append(configuration, c)
		case c.old == nil:
			added = append(added, c)
		default:
			replaced = append(replaced, c)
		}
	}
	return slices.Concat(added, configuration, replaced)
}

// checkNotOlder returns an error if a change would overwrite a newer file. This prevents an outdated host from
// reverting edits on other hosts. Identity files are exempt, because their keys are merged.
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
		"%s\nif this host has the right files, mark them as newer by running here: %s",
		reverseJoinHint, advice.Commandf("touch %s", strings.Join(newer, " ")))
}

// checkReplaceable returns an error unless the bundle can safely replace this host's current configuration. It returns
// the paths of the identity files in the current configuration.
func (s *Installer) checkReplaceable(ctx context.Context, in *Bundle) (identities []string, _ error) {
	dir := filepath.Dir(s.Config)
	hint := advice.Hintf("if that host's etcdha configuration is no longer needed, run on that host: %s",
		advice.Commandf("mv %s %s.old", dir, dir))

	if exists, err := s.Settings.IsOwn(s.Config); err != nil || !exists {
		return nil, err
	}
	old, err := s.Settings.Read(s.Config)
	if err != nil {
		return nil, fail.ReplaceHint(err, "%s", hint)
	}

	for _, c := range old.Clusters {
		if !in.hasCluster(c, s.Settings.ClusterID(ctx, c), s.Settings.SamePlace) {
			return nil, fail.WithHint(fail.Unsafef("that host already has a configuration, %s, which is for another cluster (%s)",
				s.Config, c.Name), "%s", hint)
		}
		if err := in.checkRecipients(c, dir); err != nil {
			return nil, err
		}
		identities = append(identities, c.Encryption.IdentityFiles...)
	}
	return identities, nil
}

// checkSameCluster returns an error if the bundle's endpoints lead to a different etcd cluster when they are used from
// this host. It unpacks the bundle into the temporary directory dir.
func (s *Installer) checkSameCluster(ctx context.Context, in *Bundle, dir string) error {
	for name, content := range in.Files {
		if err := replaceFile(filepath.Join(dir, name), content, secretMode); err != nil {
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

	// An unreachable cluster is not an error here. The test backup that runs later reports the cause.
	for _, c := range f.Clusters {
		got := s.Settings.ClusterID(ctx, c)
		want := in.Clusters[c.Name].ID
		if got != 0 && want != 0 && got != want {
			return fail.WithHint(fail.Unsafef(
				"on the host being set up, the etcd endpoints lead to another cluster: the cluster id there is %x, not %x", got, want),
				"list only this cluster's nodes in --hosts")
		}
	}
	return nil
}

// checkAddresses returns an error if the "server.listen" or "local" setting contains the address of another host.
func checkAddresses(ctx context.Context, name string) error {
	// Read the settings as they are written, without the values that would be filled in for this host.
	f, err := config.Read(name, config.WithoutSecrets())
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
				`all nodes share one configuration, so "local" must be valid on every node. `+
					"Set it to a loopback URL, or remove it so that each daemon finds its own member")
		}
	}
	return nil
}

// tryChanges writes the new files, and then calls prove.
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

// undo reverts the file changes, so that this host's daemon keeps its previous configuration.
func (s *Installer) undo(changes []change) (err error) {
	for _, c := range slices.Backward(changes) {
		if c.old == nil {
			err = errors.Join(err, s.removeNew(c.name))
			continue
		}

		failed := replaceDated(c.name, c.old, c.oldTime)
		err = errors.Join(err, failed)
		if failed == nil {
			s.warn("configuration", "%s was rolled back to its previous content", c.name)
		}
	}
	return err
}

// removeNew removes a file that [Installer.Join] has created. A missing file is not an error, because Join may not have
// written it yet.
func (s *Installer) removeNew(name string) error {
	switch err := os.Remove(name); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}

	s.warn("configuration", "%s is removed again", name)
	if name == environmentFile {
		return s.removeNew(environmentDropInFile)
	}
	return nil
}
