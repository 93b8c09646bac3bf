package option

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// useName takes the cluster's name from the configuration file.
//
// Without a configuration file, --store selects the backups under the cluster name "default". A user who has not passed
// --config may expect those backups, although etcdha has found the default configuration file. If the store has backups
// under "default", useName therefore either switches to that name, or warns that those backups are ignored.
func (o *Store) useName(ctx context.Context, c *cmdline.Call, given []string, saves bool) {
	if o.HasCluster(c) {
		return
	}

	s := o.Settings
	o.Cluster = s.Cluster.Name
	o.isNamed = true
	if !s.IsDefault || saves || o.Cluster == DefaultName {
		return
	}

	unnamed := o.index(ctx, c, given, DefaultName)
	if len(unnamed) == 0 {
		return
	}
	if o.Deletes || meansUnnamed(c.Args, unnamed, o.index(ctx, c, given, o.Cluster)) {
		o.dropName(c, "using the backups that this store holds under the cluster name "+DefaultName)
		return
	}

	c.Log.Warn("using the backups stored under the cluster name "+o.Cluster+
		", and ignoring this cluster's backups under the name "+DefaultName,
		"hint", "to use the ignored backups, add --cluster "+DefaultName)
}

// dropName reverts to the default cluster name, and warns with the reason.
func (o *Store) dropName(c *cmdline.Call, why string) {
	c.Log.Warn(why, "hint", "to use the backups of the cluster configured in "+o.Settings.File+", add --cluster "+o.Cluster)
	o.Cluster = DefaultName
	o.isNamed = false
	o.Settings.Cluster = nil
}

// meansUnnamed reports whether the user probably wants the backups stored under the cluster name "default", instead of
// those under the configured name. One sign is that an argument is the ID of a backup under "default". The other sign is
// that a backup under "default" has a cluster ID that does not occur under the configured name.
func meansUnnamed(args []string, unnamed, named []snapshot.Listing) bool {
	isArgument := func(l snapshot.Listing) bool {
		return slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(l.ID, arg) })
	}
	if slices.ContainsFunc(named, isArgument) {
		return false
	}

	own := make(map[string]bool)
	for _, l := range named {
		own[clusterID(l.Lineage)] = true
	}
	return slices.ContainsFunc(unnamed, func(l snapshot.Listing) bool { return isArgument(l) || !own[clusterID(l.Lineage)] })
}

func clusterID(lineage string) string {
	id, _, _ := strings.Cut(lineage, "-")
	return id
}

// index lists the backups under a cluster name in the given stores. It ignores errors, which the command itself reports later.
func (o *Store) index(ctx context.Context, c *cmdline.Call, urls []string, name string) (all []snapshot.Listing) {
	for _, url := range urls {
		limited, cancel := context.WithTimeout(ctx, listTimeout)
		stop := c.Waiting(func() string { return "list " + source.Place(url) })
		copied := *o // a call that hangs is abandoned, and may go on reading the options
		listed, _ := timer.Within(limited, c.Log, 0, func() ([]snapshot.Listing, error) {
			store, err := copied.Open(limited, c, url, false)
			if err != nil {
				return nil, err
			}
			return (&snapshot.Catalog{Store: store, Cluster: name}).Index(limited)
		})
		stop()
		cancel()

		all = append(all, listed...)
	}
	return all
}

// keepApart handles a cluster name that comes from the default configuration file. If the data directories belong to a
// different cluster than the newest backup under that name, keepApart switches to the cluster name "default".
func (s *Salvage) keepApart(o *Store) {
	isImplied := o.isNamed && o.Settings.IsDefault && o.Cluster != DefaultName
	if !isImplied || s.Newest == nil || len(s.Members) == 0 {
		return
	}
	if id := s.Members[0].Cluster; id != 0 && fmt.Sprintf("%x", id) != clusterID(s.Newest.Cluster.Lineage) {
		o.dropName(s.call,
			"the data directory and the newest backup belong to different clusters: using the backups under the cluster name "+DefaultName)
		s.Newest = nil
	}
}
