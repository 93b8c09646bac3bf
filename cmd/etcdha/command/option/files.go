package option

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
)

// OutFlag returns --out, which needs --render.
func OutFlag(out *string) *cli.StringFlag {
	const usage = "write the output of --render atomically to this `FILE`"
	return &cli.StringFlag{Name: "out", Destination: out, Usage: usage, Action: func(c *cli.Context, out string) error {
		if c.String("render") == "" {
			return fail.Usagef("--out requires --render")
		}
		if info, err := os.Stat(filepath.Dir(out)); out == "" || err != nil || !info.IsDir() {
			return fail.Usagef("--out %q: its directory does not exist", out)
		}
		return nil
	}}
}

// RenderFlag returns --render, which chooses how a member is started.
func RenderFlag(form *string, usage string) *cli.StringFlag {
	return &cli.StringFlag{Name: "render", Destination: form, Action: cmdline.OneOf("render", membership.RenderFlags, membership.RenderStaticPod, membership.RenderSystemd), Usage: usage}
}

// SameFile reports whether both paths exist and lead to the same file.
func SameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

// ReadTarget reads the file of --target; - is stdin.
func ReadTarget(name string, stdin io.Reader) (membership.Target, error) {
	if name == "" {
		return membership.Target{}, fail.WithHint(fail.Usagef("member apply needs --target"), "see docs/membership.md for an example file")
	}
	read := func() ([]byte, error) { return textfile.Read(name) }
	if name == "-" {
		read = func() ([]byte, error) { return textfile.ReadAll("stdin", stdin) }
	}
	data, err := read()
	if err != nil {
		return membership.Target{}, fail.As(fail.ErrUsage, fmt.Errorf("read --target: %w", err))
	}
	target, err := membership.ParseTarget(data)
	if err != nil {
		return target, fmt.Errorf("--target %s: %w", name, err)
	}
	return target, nil
}

// Files of a host that are kept in backups: snapshot save --with-files, and restore files.

// WithFilesFlag returns --with-files.
func WithFilesFlag(files *cli.StringSlice) cli.Flag {
	return &cli.StringSliceFlag{Name: "with-files", Destination: files, Action: cmdline.NoneEmpty("with-files"),
		Usage: "`FILE` to include in an encrypted backup; may be repeated. Instead of a file, name an installer " +
			"(kubeadm, k3s, rke2, k0s or kubespray) to include its CAs, private keys and configuration"}
}

// ReadKeptFiles reads the files of [Settings.KeptFiles]; nil if there are none. If that has skipped some, they are marked as incomplete.
func (s Settings) ReadKeptFiles(c *cmdline.Call, values []string) (*snapshot.Files, error) {
	names, omitted, err := host.KeptFiles(values)
	if err != nil && !c.IsSet("with-files") {
		err = fail.As(fail.ErrUsage, fmt.Errorf("cannot back up the files listed in the configuration: %w", err))
		return nil, fail.ReplaceHint(err,
			"run this on a control-plane host of the configured cluster, or name other files with --with-files")
	}
	if err != nil {
		return nil, fail.As(fail.ErrUsage, fmt.Errorf("--with-files: %w", err))
	}
	if len(names) == 0 {
		return nil, nil
	}
	level := slog.LevelInfo
	if !c.IsSet("with-files") { // init has shown them
		level = slog.LevelDebug
	}
	for _, name := range names {
		c.Log.Log(context.Background(), level, "adding a file to the backup", "file", name)
	}
	for _, name := range omitted {
		c.Log.Warn("the control plane uses a file that the backup does not include", "file", name)
	}
	files, err := snapshot.ReadFiles(names...)
	areConfigured := !c.IsSet("with-files") && s.Cluster != nil
	if err == nil && areConfigured && !slices.Equal(values, s.Cluster.WithFiles) {
		files = snapshot.ReadRemainingFiles(names...)
	}
	return files, err
}

// CheckKeptFiles refuses the files of a host whose control plane uses another etcd.
func CheckKeptFiles(ctx context.Context, values []string, cluster *snapshot.Cluster) error {
	var endpoints []string
	for _, m := range cluster.Members {
		endpoints = append(endpoints, m.Endpoint)
	}
	err := controlplane.CheckKeptFiles(ctx, values, cluster.ID, endpoints)
	if err != nil {
		return fmt.Errorf("--with-files: %w", err)
	}
	return nil
}
