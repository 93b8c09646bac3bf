package initcmd

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
	"go.etcd.io/etcd/server/v3/etcdmain"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// A backup and a rehearsal start this program again.
func TestMain(m *testing.M) {
	switch {
	case slices.Contains(os.Args, cmdline.ThrowawayMember):
		etcdmain.Main(append([]string{"etcd"}, os.Args[2:]...))
	case slices.Contains(os.Args, cmdline.SnapshotGuard):
		snapshot.GuardConnection(os.Stdin)
	default:
		for _, variable := range os.Environ() {
			if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "ETCD") {
				_ = os.Unsetenv(name)
			}
		}
		s3test.Setenv()
		m.Run()
	}
}

// Files in the working directory of a test.
const (
	configFile  = "etc/config.yaml"
	nodeKey     = "etc/secrets/etcdha/node-key"
	recoveryKey = "etcdha-recovery-key.txt"
)

// run runs a command with flags of the form --NAME=VALUE, and returns its standard output.
func run(t *testing.T, command *cli.Command, flags ...string) (string, error) {
	given := make(map[string][]string)
	for _, flag := range flags {
		name, value, _ := strings.Cut(flag[2:], "=")
		given[name] = append(given[name], value)
	}
	var out strings.Builder
	command.Flags = append(command.Flags, cmdline.LogFlags()...)
	app := &cli.App{
		Commands:       []*cli.Command{command},
		Writer:         &out,
		ErrWriter:      t.Output(),
		Metadata:       map[string]any{cmdline.GivenFlags: given},
		ExitErrHandler: func(*cli.Context, error) {},
	}
	err := app.RunContext(t.Context(), slices.Concat([]string{"etcdha", "init", "--dial-timeout=1m", "--command-timeout=1m"}, flags))
	return out.String(), err
}

func runInit(t *testing.T, flags ...string) (string, error) {
	return run(t, Command(), append(flags, "--config="+configFile)...)
}

// configure runs init up to its configuration. It then removes what init adds if this machine belongs to a control plane.
func configure(t *testing.T, endpoint, webhook string) {
	t.Helper()
	o := &initOptions{config: configFile, recoveryKey: recoveryKey, webhook: webhook}
	create := func(ctx context.Context, c *cmdline.Call, o *initOptions) error {
		return (&setup{initOptions: o, Call: c, out: c.Stdout}).createConfig(ctx)
	}
	command := &cli.Command{Name: "init", Flags: slices.Concat(o.store.PlaceFlags(""), o.etcd.Flags()), Action: cmdline.Action(create, o)}
	_, err := run(t, command, "--endpoints="+endpoint, "--store=backups", "--cluster=shop")
	expect.NoError(t, err)
	plainHost := strings.NewReplacer("kubernetes: true", "kubernetes: false", "  files:", "  # files:")
	write(t, configFile, plainHost.Replace(read(t, configFile)))
}

func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(name)
	expect.NoError(t, err)
	return string(content)
}

func write(t *testing.T, name, content string) {
	t.Helper()
	expect.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
	expect.NoError(t, os.WriteFile(name, []byte(content), 0o600))
}

// filesHere returns the contents of all files below the working directory.
func filesHere(t *testing.T) map[string]string {
	all := make(map[string]string)
	expect.NoError(t, filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			all[name] = read(t, name)
		}
		return err
	}))
	return all
}
