package command

import (
	"os"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/internal/fail"
)

func outFlag(out *string) *cli.StringFlag {
	return &cli.StringFlag{Name: "out", Destination: out, Usage: "`FILE` that gets the output of --render, whole or not at all, such as the manifest of a static pod", Action: func(c *cli.Context, out string) error {
		if c.String("render") == "" {
			return fail.Usagef("--out goes with --render")
		}
		if info, err := os.Stat(filepath.Dir(out)); out == "" || err != nil || !info.IsDir() {
			return fail.Usagef("--out %q: its directory does not exist", out)
		}
		return nil
	}}
}
