package membercmd

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/quorum"
)

// checkInstaller refuses to change the members of a cluster that is managed by this host's installer. If the installer
// only set up etcd, checkInstaller prints how to keep the installer's next run from undoing the change.
func (ch *memberChange) checkInstaller(ctx context.Context, m *option.Cluster) error {
	setup := etcdflags.OfHost("/")
	onlyLeader := slices.Equal(ch.shows, []quorum.Kind{quorum.MoveLeader})
	switch {
	case setup.Installer == nil, onlyLeader, ch.forceUnsafe != "":
		return nil
	case !setup.IsManaged():
		console.Printf(ch.Stderr, "%s\n", setup.Installer.Members)
		return nil
	case setup.UsesSQLite():
		return nil
	}

	// Allow the change if this host's data belongs to a different cluster.
	o, err := m.Observe(ctx)
	if own := setup.Owner().Cluster; err != nil || own != 0 && own != o.ClusterID {
		return err
	}
	return setup.Err
}
