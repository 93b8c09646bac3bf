package option

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
)

// A Need says what a command does if the user gives no store.
type Need int

// The values of Need.
const (
	NeedsStore Need = iota // the command fails unless the configuration has a store
	// MayUseStore is for a command that works on members, a host or a file. If the cluster concerned has configured stores,
	// the command uses them.
	MayUseStore
	TriesStore   // like MayUseStore, but unusable store settings are only a warning
	WantsNoStore // the command uses no store
)

// Optional is the [Store.Need] for a command that always works without a store.
func Optional(*cmdline.Call) Need { return MayUseStore }

// UnlessFiles is the [Store.Need] for a command that needs a store unless all its arguments are files.
func UnlessFiles(c *cmdline.Call) Need {
	if len(c.Args) > 0 && countFiles(c.Args) == len(c.Args) {
		return MayUseStore
	}
	return NeedsStore
}

// need returns the [Need] of a command that reads a db. The command needs no store if at least one of its arguments is a
// file. The other argument need not be a file, because it may name a Kubernetes object.
func (o *DB) need(c *cmdline.Call) Need {
	if o.Now || countFiles(c.Args) > 0 {
		return MayUseStore
	}
	return NeedsStore
}

// countFiles returns how many arguments need no store: readable files, and URLs of objects in a bucket.
func countFiles(args []string) int { return len(readable(args)) + len(filter(args, IsObject)) }

// A request describes which cluster and stores a command refers to, according to its flags, the environment and the host.
type request struct {
	need         Need
	saves        bool   // the command adds backups of the members to its stores
	name         string // the cluster's name, or "" if none is given
	givesStores  bool
	givesMembers bool
	asksHosts    bool // the command asks the hosts themselves whether they belong to the configured cluster

	namesStore func(config.Store) bool
	hasMembers func() bool                // reports whether the user or this host provides endpoints
	isLive     func(*config.Cluster) bool // reports whether the endpoints belong to a cluster; may contact it
}

func (o options) request(ctx context.Context, c *cmdline.Call) *request {
	r := &request{need: WantsNoStore, name: os.Getenv("ETCDHA_CLUSTER"), namesStore: func(config.Store) bool { return false }}
	if store := o.store; store != nil {
		r.need = store.need(c)
		r.saves = o.seal != nil && o.etcd != nil
		given := store.given(c)
		r.givesStores = len(given) > 0
		givesData := r.givesStores || len(c.Args) > 0
		r.asksHosts = store.NamesHosts != nil && (store.NamesHosts() || !givesData)
		r.namesStore = func(s config.Store) bool {
			return slices.ContainsFunc(given, func(url string) bool { return store.matches(url, s) })
		}
		if store.HasCluster(c) {
			r.name = store.Cluster
		}
	}

	r.name, _, _ = strings.Cut(r.name, "/")
	r.addMembers(ctx, c, o.etcd)
	return r
}

// lacksStore reports whether the command would fail without the stores from the configuration file.
func (r *request) lacksStore() bool { return r.need == NeedsStore && !r.givesStores }

// choose sets s.Live and s.Cluster. It returns an error if the user must select a cluster.
func (r *request) choose(s *Settings, f *config.File) error {
	var named []*config.Cluster
	for i := range f.Clusters {
		if r.name == "" || r.name == f.Clusters[i].Name {
			named = append(named, &f.Clusters[i])
		}
	}
	owners := filter(named, func(c *config.Cluster) bool { return slices.ContainsFunc(c.Stores, r.namesStore) })

	// If the command would work without the configuration file, it must connect to the same members as it would without the
	// file.
	ignoresHost := s.isRequired || r.asksHosts
	fileGivesMembers := !r.givesMembers && (ignoresHost || !r.hasMembers())
	switch {
	case fileGivesMembers && len(named) == 1:
		s.Live = named[0]
	case fileGivesMembers && len(owners) == 1:
		s.Live = owners[0]
	case s.IsDefault || r.givesMembers:
		s.Live = only(filter(named, r.isLive))
	}

	switch {
	case r.givesStores:
		s.Cluster = r.chooseBackups(s, owners)
		return nil
	case r.need != WantsNoStore:
		s.Cluster = r.chooseBackups(s, named)
	}

	if fileGivesMembers && s.Live == nil {
		return r.undecided(f)
	}
	if r.lacksStore() && s.Cluster == nil {
		err := fail.Usagef("no store given. "+
			"The configured store is not used, because etcdha cannot confirm that the endpoints belong to the cluster configured in %s", f.Path)
		return fail.WithHint(err, "give --store, or omit --endpoints and ETCDCTL_ENDPOINTS")
	}
	return nil
}

// chooseBackups returns the cluster whose backups the command refers to, or nil.
func (r *request) chooseBackups(s *Settings, candidates []*config.Cluster) *config.Cluster {
	isAboutMembers := r.saves || r.need != NeedsStore
	anyMembersFit := !s.IsDefault || !isAboutMembers
	switch {
	case slices.Contains(candidates, s.Live):
		return s.Live
	case anyMembersFit && len(candidates) == 1:
		return candidates[0]
	// Matching the cluster by name is enough here, because all backups under one cluster name use the same encryption and
	// signing keys.
	case r.givesStores:
		return only(filter(candidates, func(c *config.Cluster) bool { return c.Name == r.name || c.Name == DefaultName }))
	case r.name != "" && !r.saves:
		return only(candidates)
	}
	return nil
}

func (r *request) undecided(f *config.File) error {
	var names []string
	for _, cluster := range f.Clusters {
		names = append(names, cluster.Name)
	}

	err := fail.Usagef("choose one of the clusters configured in %s: %s", f.Path, strings.Join(names, ", "))
	if r.name != "" {
		return fail.WithHint(err, "the configuration has no cluster %q. If a store has backups under that name, pass --store to use them", r.name)
	}
	return fail.WithHint(err, "set ETCDHA_CLUSTER, or pass --cluster NAME if the command supports that flag")
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(t T) bool { return !keep(t) })
}

// only returns the only cluster of a list, or nil.
func only(clusters []*config.Cluster) *config.Cluster {
	if len(clusters) != 1 {
		return nil
	}
	return clusters[0]
}
