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

// server returns the etcd that will start with the restored data. Another directory than that of this host's etcd may be for any.
func (o *restoreOptions) server() etcdversion.Server {
	if o.render == membership.RenderStaticPod {
		return etcdversion.Server{Version: etcdversion.OfImage(o.image), From: "--image"}
	}
	if own := etcdflags.OfHost("/"); isSameDir(dataDirOf(o.member), own.DataDir()) {
		return own.Server()
	}
	return etcdversion.Server{}
}

// isSameDir reports whether a path means a directory, which need not exist yet.
func isSameDir(path, dir string) bool {
	absolute, err := filepath.Abs(path)
	first, _ := os.Stat(path)
	second, _ := os.Stat(dir)
	return err == nil && absolute == dir || os.SameFile(first, second)
}

// storageVersion returns that of a source, for a dry run.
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

// printUnknownVersion says that the versions were not compared, unless every etcd starts with the data.
func printUnknownVersion(w io.Writer, server etcdversion.Server, storage string) {
	if limit := etcdversion.Limit(storage); limit != "" && server.Version == "" {
		console.Printf(w, "  etcd       cannot tell which version of etcd will use this directory; %s\n", limit)
	}
}

// warnOfOwnEtcd warns if the etcd of this host cannot start with data that may be for it.
func warnOfOwnEtcd(c *cmdline.Call, storage string) {
	if err := etcdflags.OfHost("/").Server().Check(storage); err != nil {
		c.Log.Warn("on this host, "+err.Error(), "hint", fail.Hint(err))
	}
}
