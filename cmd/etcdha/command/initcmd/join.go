package initcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
)

// installedProgram is where a host without etcdha gets it.
const installedProgram = "/usr/local/bin/etcdha"

// join gives this host the installation that another one has sent. Every refusal comes before the first change.
func (s *setup) join(ctx context.Context) error {
	if !s.wantsService() {
		return fail.WithHint(fail.Usagef("systemd does not run there"), "run the daemon in pods: docs/kubernetes.md")
	}
	name, in := os.Getenv(installationVariable), new(bundle)
	data, err := os.ReadFile(name)
	if err := cmp.Or(err, json.Unmarshal(data, in)); err != nil {
		return fmt.Errorf("read the installation: %w", err)
	}
	changes, err := s.planJoin(ctx, in)
	if err != nil {
		return err
	}
	if err := s.checkReached(ctx, in, filepath.Join(filepath.Dir(name), "etc")); err != nil {
		return err
	}
	if err := s.installProgram(ctx); err != nil {
		return err
	}
	if err := s.tryChanges(ctx, changes); err != nil {
		return errors.Join(err, s.undo(changes))
	}
	return s.restartService(ctx)
}

// A change is a file of the installation that this host has with another content, or not at all.
type change struct {
	name     string
	old, new []byte // old is nil for a new file
}

// planJoin returns the configuration last, so that it never names a missing file.
func (s *setup) planJoin(ctx context.Context, in *bundle) (changes []change, _ error) {
	identities, err := s.checkReplaced(ctx, in)
	if err != nil {
		return nil, err
	}
	dir, last := filepath.Split(s.config)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(in.Files)), func(name string) bool { return name == last })
	for _, name := range append(names, last) {
		c := change{name: filepath.Join(dir, name)}
		if c.old, err = os.ReadFile(c.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if c.new, err = keepKeys(c.name, c.old, in.Files[name], slices.Contains(identities, c.name)); err != nil {
			return nil, err
		}
		if c.old == nil || !bytes.Equal(c.old, c.new) {
			changes = append(changes, c)
		}
	}
	return changes, nil
}

// checkReplaced judges the configuration that this host has, and returns its identity files.
func (s *setup) checkReplaced(ctx context.Context, in *bundle) (identities []string, _ error) {
	const hint = "if that installation is no longer needed, run there: mv %s %[1]s.old"
	dir := filepath.Dir(s.config)
	if exists, err := option.HasOwnConfig(s.config); err != nil || !exists {
		return nil, err
	}
	old, err := option.ReadConfig(s.config)
	if err != nil {
		return nil, fail.ReplaceHint(err, hint, dir)
	}
	for _, c := range old.Clusters {
		if !in.continues(c, clusterID(ctx, c)) {
			return nil, fail.WithHint(fail.Unsafef("%s there is for another cluster, named %s", s.config, c.Name), hint, dir)
		}
		if err := in.checkRecipients(c, dir); err != nil {
			return nil, err
		}
		identities = append(identities, c.Encryption.IdentityFiles...)
	}
	return identities, nil
}

// checkReached refuses a host on which the endpoints lead to another cluster. It unpacks the installation into a temporary directory.
func (s *setup) checkReached(ctx context.Context, in *bundle, dir string) error {
	for name, content := range in.Files {
		if err := replaceFile(filepath.Join(dir, name), bytes.NewReader(content), secret); err != nil {
			return err
		}
	}
	f, err := option.ReadConfig(filepath.Join(dir, filepath.Base(s.config)))
	if err != nil {
		return err
	}
	for _, c := range f.Clusters { // the proof explains why a cluster does not answer
		if got, want := clusterID(ctx, c), in.Clusters[c.Name].ID; got != 0 && want != 0 && got != want {
			return fail.WithHint(fail.Unsafef("it belongs to another cluster: its etcd has the id %x, not %x", got, want),
				"name only nodes of this cluster")
		}
	}
	return nil
}

// installProgram replaces no other version, which a package may own.
func (s *setup) installProgram(ctx context.Context) error {
	if found, err := exec.LookPath(cmp.Or(programOf(loadUnit()), "etcdha")); err == nil {
		printed, err := exec.CommandContext(ctx, found, "version").Output()
		if err != nil {
			return fmt.Errorf("%s version: %w", found, err)
		}
		if version := strings.TrimSpace(string(printed)); version != "etcdha "+s.Version {
			return fail.WithHint(fail.Usagef("%s there is %s, not %s", found, version, s.Version), "install the same version on all nodes")
		}
		s.program = found
		return nil
	}
	self, err := os.Open(s.program)
	if err != nil {
		return err
	}
	defer self.Close()
	s.program = cmp.Or(programOf(loadUnit()), installedProgram)
	if err := replaceFile(s.program, self, 0o755); err != nil {
		return fail.WithHint(err, "install etcdha there: docs/install.md")
	}
	s.ok("program", "%s is installed", s.program)
	return nil
}

func (s *setup) tryChanges(ctx context.Context, changes []change) error {
	var names []string
	for _, c := range changes {
		if err := replaceFile(c.name, bytes.NewReader(c.new), secret); err != nil {
			return err
		}
		names = append(names, filepath.Base(c.name))
	}
	s.ok("configuration", "written: %s", cmp.Or(strings.Join(names, ", "), "nothing, it is up to date"))
	_, err := s.proveHost(ctx)
	return err
}

// undo lets the daemon of this host go on as before. New files stay: they disturb nothing.
func (s *setup) undo(changes []change) (err error) {
	for _, c := range slices.Backward(changes) {
		if c.old == nil {
			continue
		}
		failed := replaceFile(c.name, bytes.NewReader(c.old), secret)
		if err = errors.Join(err, failed); failed == nil {
			s.doubt("configuration", "%s has its old content again", c.name)
		}
	}
	return err
}

// replaceFile writes the whole file or nothing.
func replaceFile(name string, content io.Reader, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(name), mode|0o100); err != nil {
		return err
	}
	w, err := atomicfile.Create(name)
	if err != nil {
		return err
	}
	defer w.Abort()
	_, err = io.Copy(w, content)
	if err := cmp.Or(err, w.Chmod(mode)); err != nil {
		return err
	}
	return w.Commit()
}
