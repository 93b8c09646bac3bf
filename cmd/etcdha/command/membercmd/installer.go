package membercmd

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/quorum"
)

// checkInstaller refuses to change the members if the Kubernetes installer on this host manages the etcd cluster. Some
// installers only set up etcd, and do not manage it afterwards. For those, checkInstaller allows the change, and prints how
// to keep the installer's next run from undoing it.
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
