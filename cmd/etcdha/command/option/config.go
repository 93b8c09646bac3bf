package option

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/cronjobs/endpoints"
	"github.com/etcdha/etcdha/deploy/systemd"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// DefaultConfig is the path of the systemd service's configuration.
const DefaultConfig = endpoints.ServiceConfig

// HasDefaultConfig reports whether this user can see [DefaultConfig].
func HasDefaultConfig() bool {
	_, err := os.Stat(DefaultConfig)
	return err == nil
}

// ReadConfig reads the daemon's configuration for an interactive command.
//
// Variables and files that only the service can read become [config.Placeholder], so that a missing webhook secret cannot block a
// recovery. If a certificate setting has a placeholder, this host's own certificate is used instead.
func ReadConfig(path string) (*config.File, error) { return readConfig(path, path == DefaultConfig) }

// readConfig implements [ReadConfig]. isServiceConfig is true if the file is the configuration of the etcdha systemd service
// on this host. readConfig passes it on to [endpoints.Fit].
func readConfig(path string, isServiceConfig bool) (*config.File, error) {
	f, err := config.Read(path, config.Options{}.OrPlaceholders())
	if err != nil {
		return nil, fail.As(fail.ErrUsage, daemon.Titled(err))
	}

	endpoints.Fit(f, isServiceConfig)
	for i := range f.Clusters {
		if c := &f.Clusters[i]; isUnknown(c.CACert, c.Cert, c.Key) {
			own := hostConnection()
			c.CACert = own.CACert
			c.Cert = own.Cert
			c.Key = own.Key
		}
	}
	return f, nil
}

func isUnknown(values ...string) bool {
	return slices.ContainsFunc(values, func(value string) bool { return strings.Contains(value, config.Placeholder) })
}

func hostConnection() etcdclient.Config {
	found, _ := host.OwnConnection()
	return found
}

// comments matches comment lines and empty lines.
var comments = regexp.MustCompile(`(?m)^(#.*)?\n`)

// HasOwnConfig reports whether a configuration file exists, and differs from the default file that the deb or rpm
// package installs.
func HasOwnConfig(path string) (bool, error) {
	content, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return comments.ReplaceAllString(string(content), "") != comments.ReplaceAllString(systemd.Config, ""), err
}

// withOtherMembers returns the endpoints for a configured cluster. If no configured endpoint answers, the endpoints of other
// known members come first in the result.
func withOtherMembers(ctx context.Context, log *slog.Logger, cluster *config.Cluster, etcd etcdclient.Config) []string {
	all := endpoints.NewFinder(cluster, log).Complete(ctx, etcd)
	if others := all[:len(all)-len(etcd.Endpoints)]; len(others) > 0 {
		log.Warn("no configured endpoint is responding: using other members", "endpoints", strings.Join(others, ","))
	}
	return all
}
