package restorecmd

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/source"
)

// server returns the etcd version that will run on the restored data. The version is unknown if the data directory does
// not belong to this host's etcd.
func (o *restoreOptions) server() etcdversion.Server {
	if o.render == membership.RenderStaticPod {
		return etcdversion.Server{Version: etcdversion.OfImage(o.image), From: "--image"}
	}
	if isSameDir(dataDirOf(o.member), o.own.DataDir()) {
		return o.own.Server()
	}
	return etcdversion.Server{}
}

// isSameDir reports whether path refers to the directory dir, which need not exist yet.
func isSameDir(path, dir string) bool {
	absolute, err := filepath.Abs(path)
	first, _ := os.Stat(path)
	second, _ := os.Stat(dir)
	return err == nil && absolute == dir || os.SameFile(first, second)
}

// storageVersion returns the etcd storage version of a source, or "" if it is unknown. A dry run uses it.
func (o *restoreOptions) storageVersion(ctx context.Context, c *cmdline.Call, src *source.Source) string {
	if src.Backup != nil {
		return src.Backup.StorageVersion
	}

	opened, err := openDB(ctx, src, o.spoolDir)
	if err != nil {
		c.Log.Warn("cannot determine which etcd version wrote the data", "error", err)
		return ""
	}
	defer opened.Close()
	return opened.Report.StorageVersion
}

// printUnknownVersion notes that the target's etcd version could not be checked. It prints nothing if every supported
// version can read the data.
func printUnknownVersion(w io.Writer, server etcdversion.Server, storage string) {
	if limit := etcdversion.Limit(storage); limit != "" && server.Version == "" {
		console.Printf(w, "  etcd       cannot tell which version of etcd will use this directory; %s\n", limit)
	}
}

// warnOfOwnEtcd warns if this host's etcd cannot start with data of the given storage version.
func warnOfOwnEtcd(c *cmdline.Call, own *etcdflags.Setup, storage string) {
	if err := own.Server().Check(storage); err != nil {
		c.Log.Warn("on this host, "+err.Error(), "hint", fail.Hint(err))
	}
}
