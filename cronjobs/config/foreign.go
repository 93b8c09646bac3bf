package config

import (
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdha/etcdha/status/jobname"
)

// Foreign configures the verify-foreign job, which verifies snapshots that another backup tool has taken.
type Foreign struct {
	// Store holds the other tool's snapshots. It is never written to, and it is not listed in [File.Stores].
	Store Store

	// Match is a [path.Match] pattern for the file names of the snapshots, or "" for the default.
	Match string

	// MaxAge is the maximum allowed age of the newest snapshot.
	MaxAge time.Duration
}

// DefaultMaxAge is how old the newest backup may be if its schedule is unknown. It allows a daily backup to be an hour late.
const DefaultMaxAge = 25 * time.Hour

func (f *Foreign) shape() *shape {
	f.MaxAge = DefaultMaxAge

	return &shape{"foreign", []key{
		scalar("store", aText, &f.Store, func(r *reader, v value) (Store, bool) {
			at := slices.IndexFunc(r.stores, func(s Store) bool { return s.Name == v.text })
			if at < 0 {
				r.reject(v, "unknown store "+strconv.Quote(v.raw), storeHint(v.text, r.stores))
				return Store{}, false
			}
			return r.stores[at], true
		}),
		scalar("match", aText, &f.Match, func(r *reader, v value) (string, bool) {
			if _, err := path.Match(v.text, ""); err != nil || strings.Contains(v.text, "/") {
				r.reject(v, "must be a file name pattern without a directory", `write for example match: "etcd-snapshot-*"`)
			}
			return v.text, true
		}),
		durationKey("maxAge", &f.MaxAge),
	}}
}

// IsOffline reports whether the cluster has no endpoints and is configured only to verify another tool's snapshots.
func (c *Cluster) IsOffline() bool { return len(c.Endpoints) == 0 && c.Has(jobname.VerifyForeign) }

// endpoints defines the "endpoints" key. The key is required unless the cluster has a "foreign" section.
func (c *Cluster) endpoints() key {
	k := list("endpoints", &c.Endpoints, asWritten)

	read := k.read
	k.read = func(r *reader, from section) bool {
		given := read(r, from)
		if _, isForeign := from.entry("foreign"); !given && !isForeign {
			r.reportMissing(from, k.name, "[https://10.0.0.11:2379]")
		}
		return given
	}

	return k
}

func (r *reader) checkForeign(c *Cluster) {
	store := r.valueOf(&c.Foreign.Store)
	scheduled := c.Has(jobname.VerifyForeign)
	needsMembers := len(c.Jobs) > 1 || len(c.Capture) > 0 || c.Local != ""

	switch {
	case scheduled && !store.given():
		r.fail(c.Line, "cluster "+c.Name+": the verify-foreign job has no store to read", "write foreign: {store: NAME}")
	case store.given() && !scheduled:
		r.reject(store, "the verify-foreign job, which reads this store, has no schedule",
			`in the jobs section, add verify-foreign: {schedule: "0 * * * *"}`)
	case c.Foreign.Store.hasKeep():
		r.reject(store, "etcdha never removes another tool's snapshots", "remove keep from the store "+strconv.Quote(c.Foreign.Store.Name))
	case c.IsOffline() && needsMembers:
		r.fail(c.Line, "cluster "+c.Name+": without endpoints, only the verify-foreign job can run",
			"add endpoints, or remove the other jobs and the \"local\" and \"capture\" settings")
	}
}

// separateForeign removes the stores that hold another tool's snapshots from f.Stores, so that the daemon neither
// checks them nor writes to them. It reports an error if a cluster would write backups to such a store.
func (r *reader) separateForeign(f *File) {
	for _, c := range f.Clusters {
		foreign := c.Foreign.Store
		isInside := func(s Store) bool {
			return s.Name == foreign.Name || foreign.place() != "" && strings.HasPrefix(s.place()+"/", strings.TrimSuffix(foreign.place(), "/")+"/")
		}
		if foreign.Name == "" {
			continue
		}

		f.Stores = slices.DeleteFunc(slices.Clone(f.Stores), isInside)
		for _, other := range f.Clusters {
			if slices.ContainsFunc(other.Stores, isInside) {
				r.fail(other.Line, "cluster "+other.Name+" would write into the store "+foreign.Name+", which contains another tool's snapshots",
					"configure a separate store for this cluster")
			}
		}
	}
}
