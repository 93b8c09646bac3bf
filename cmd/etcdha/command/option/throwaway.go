package option

import (
	"cmp"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/internal/throwaway"
)

// EtcdFlag returns --etcd.
func EtcdFlag(etcd *string) cli.Flag {
	return &cli.StringFlag{Name: "etcd", Destination: etcd, Usage: "etcd `BINARY` to run (default: the etcd built into etcdha)"}
}

// SpoolFlag returns --spool-dir.
func SpoolFlag(dir *string) cli.Flag {
	return &cli.StringFlag{Name: "spool-dir", Destination: dir,
		Usage:   "`DIR` for temporary files, which need as much space as the db (default: the temporary directory)",
		EnvVars: []string{"ETCDHA_SPOOL_DIR"}}
}

// NewSpoolDir creates a directory for temporary files. It first removes the directories that killed processes have left.
func NewSpoolDir(parent string) (*throwaway.Dir, error) {
	throwaway.Sweep(cmp.Or(parent, os.TempDir()))
	return throwaway.NewDir(parent)
}
