package option

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership"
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
	return &cli.StringFlag{
		Name:        "render",
		Destination: form,
		Action:      cmdline.OneOf("render", membership.RenderFlags, membership.RenderStaticPod, membership.RenderSystemd),
		Usage:       usage,
	}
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

// ReadTarget reads the file named by --target. The name "-" means stdin.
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

// WithFilesFlag returns --with-files, which adds host files to a backup.
func WithFilesFlag(files *cli.StringSlice) cli.Flag {
	return &cli.StringSliceFlag{Name: "with-files", Destination: files, Action: cmdline.NoneEmpty("with-files"),
		Usage: "`FILE` to include in an encrypted backup; may be repeated. " +
			"Instead of a file, name an installer (kubeadm, " + english.WordSeries(installer.Words(), "or") + ") " +
			"to include its CAs, private keys and configuration. On a control-plane node, these are included anyway, unless you pass none"}
}
