package config

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/status/jobname"
)

// Cluster is the configuration of one etcd cluster, merged with the "defaults" section of the file.
type Cluster struct {
	Name      string
	Endpoints []string

	// Local is the client URL of the etcd member on this host, or "" if none is set.
	Local string

	// DataDir is the data directory of the etcd member on this host. If it is empty, the directory is detected.
	DataDir string

	// SnapshotFrom selects the source of snapshots: auto, host or stream. See the --from flag of "snapshot save".
	SnapshotFrom string

	CACert, Cert, Key  string // file paths
	InsecureTransport  bool
	InsecureSkipVerify bool
	User               string
	Password           Secret
	Zones              map[string]string // failure zones by member name

	Stores          []Store
	Capture         []string      // names of the stores that receive the change log
	CaptureInterval time.Duration // time between two change log segments, or 0 for the default
	Encryption      Encryption

	// WithFiles lists the host files to include in each backup, like the --with-files flag of "snapshot save". An entry
	// is a path, or a preset such as "kubeadm" that stands for several files. Unless an entry is "none", an encrypted backup
	// also includes the CAs and keys of the cluster's control plane, if this host has them.
	WithFiles []string

	// Keep is the retention policy for stores that do not define their own. See [Cluster.KeepIn].
	Keep retention.Policy

	// KeepAllBefore protects the backups and changes from before this time, or is zero. It is not part of Keep, so that it
	// still applies after the user has replaced the rules.
	KeepAllBefore time.Time

	// ExtendLocks makes the prune job renew the object locks of the backups that it keeps.
	ExtendLocks bool

	Rehearsal Rehearsal
	Audit     Audit
	Foreign   Foreign

	// Sample is the fraction of the stored bytes that one run of verify-sample reads, from 0 to 1. The default is 1/7.
	Sample float64

	Budget Budget
	Jobs   []Job // only jobs with a schedule, in the order of [jobname.All]

	// Files is a hash of the files that hold the encryption and signing keys. When one of these files changes, the hash
	// makes the new Cluster differ from the old one. The caller that watches the key files sets this field.
	Files string

	// OfHost is true if programs on this host use this etcd cluster. [Read] leaves it false; a caller that inspects the
	// host sets it.
	OfHost bool

	// ReadFor is the job name if the cluster was read for a single [Run]. In that case, settings that only other jobs
	// use are missing. ReadFor is "" if all settings were read.
	ReadFor jobname.Name

	Line int
}

// Has reports whether the given job is scheduled for the cluster.
func (c *Cluster) Has(job jobname.Name) bool {
	return slices.ContainsFunc(c.Jobs, func(j Job) bool { return j.Name == job })
}

const clusterShape = "a cluster"

func (c *Cluster) shape() *shape {
	c.SnapshotFrom = "auto"
	c.Sample = defaultSample

	return &shape{clusterShape, []key{
		nameKey(&c.Name, "production"),
		c.endpoints(),
		text("local", &c.Local, asWritten),
		withFiles(&c.WithFiles),
		dir("dataDir", &c.DataDir),
		scalar("snapshotFrom", aText, &c.SnapshotFrom, snapshotFrom),
		subsection("tls", c.tls()),
		subsection("auth", &shape{"auth", append([]key{text("user", &c.User, asWritten)}, secret("auth", "password", &c.Password)...)}),
		textsByName("zones", &c.Zones, checkZone),
		{name: "stores", kind: aList, example: "[s3], using store names defined in this file", read: func(r *reader, from section) bool {
			var given bool
			c.Stores, given = r.storesOf(from, r.stores)
			return given
		}},
		c.capture(),
		c.captureInterval(),
		subsection("encryption", c.Encryption.shape()),
		subsection("keep", keepShape(&c.Keep)),
		scalar("keepAllBefore", aText, &c.KeepAllBefore, parseKeepTime),
		boolean("extendLocks", &c.ExtendLocks),
		subsection("rehearsal", c.Rehearsal.shape()),
		subsection("audit", c.Audit.shape()),
		subsection("foreign", c.Foreign.shape()),
		scalar("sample", aText, &c.Sample, percentage),
		subsection("budget", c.Budget.shape()),
		c.jobs(),
	}}
}

// clusters reads and validates the "clusters" list. The bool is false if the list is missing or empty.
func (r *reader) clusters(from section) ([]Cluster, bool) {
	e, ok := from.entry("clusters")
	if !ok {
		return nil, false
	}

	own, given := r.sections(e, new(Cluster).shape())
	shared := r.below(from, defaultsShape, defaults())

	// Each cluster gets a copy of the defaults, as it would from an alias.
	if e, ok := from.entry(defaultsShape); ok {
		if err := textfile.CheckYAMLNodes(slices.Repeat([]*yaml.Node{e.node}, len(own))...); err != nil {
			r.fail(e.line, "with the defaults repeated for each cluster, "+err.Error(), tooLargeFix)
			return nil, given
		}
	}

	seen := make(seenNames)
	var all []Cluster
	for i, m := range own {
		nothingRead := m.unreadable && len(m.entries) == 0
		outOfScope := r.scope != nil && !r.scope.clusters[i]
		if nothingRead || outOfScope {
			continue
		}

		c := &Cluster{Line: m.line}
		if r.scope != nil {
			c.ReadFor = r.scope.job
		}

		r.fill(c.shape(), append(section{m}, shared...))
		r.dropUnknownKeep(&c.Keep)

		r.checkCluster(c)
		r.checkForeign(c)
		r.checkLocks(c)
		seen.add(r, r.valueOf(&c.Name))

		all = append(all, *c)
	}

	r.checkAudits(all)
	r.checkFiles(all)
	return all, given
}

// Saves reports whether a daemon writes the cluster's data to its stores: as backups, captured changes or emergency backups.
func (c *Cluster) Saves() bool { return c.Has(jobname.Snapshot) || len(c.Capture) > 0 || c.Local != "" }

func (r *reader) checkCluster(c *Cluster) {
	r.checkKeyPair(&c.Cert, &c.Key)
	for _, v := range append([]value{r.valueOf(&c.Local)}, r.values[&c.Endpoints]...) {
		r.checkEndpoint(v, c.InsecureTransport || r.valueOf(&c.InsecureTransport).unknown())
	}

	switch user := r.valueOf(&c.User); {
	case user.given() && c.Password == "":
		r.reject(user, "a user is set without a password", "set password or passwordFile in the same section")
	case c.Password != "" && !user.given():
		r.reject(r.valueOf(&c.Password), "a password is set without a user", "set user in the same section")
	}

	r.checkRecipients(&c.Encryption)
	if c.namesFiles() && !c.Encryption.Encrypts() {
		r.reject(r.valueOf(&c.WithFiles), "host files can be included only in encrypted backups, but this cluster's backups are not encrypted",
			"set encryption.recipients, or remove this setting")
	}

	if n := c.Rehearsal.Members; n != 1 && n != 3 && n != 5 {
		r.reject(r.valueOf(&c.Rehearsal.Members), "must be 1, 3 or 5", "set it to the number of voters in the cluster; the default is 3")
	}
}

func (c *Cluster) tls() *shape {
	return &shape{"tls", []key{
		file("caFile", &c.CACert), file("certFile", &c.Cert), file("keyFile", &c.Key),
		boolean("insecureTransport", &c.InsecureTransport), boolean("insecureSkipVerify", &c.InsecureSkipVerify),
	}}
}

const defaultsShape = "defaults"

// defaults returns the shape of the "defaults" section, which accepts every cluster key that clusters can share.
func defaults() *shape {
	perCluster := []string{"name", "endpoints", "local", "files", "foreign"}
	isPerCluster := func(k key) bool { return slices.Contains(perCluster, k.name) }
	return &shape{defaultsShape, slices.DeleteFunc(new(Cluster).shape().keys, isPerCluster)}
}

func (r *reader) checkEndpoint(v value, insecure bool) {
	if !v.checkable() {
		return
	}

	e, err := etcdclient.ParseEndpoint(v.text)
	switch {
	case errors.Is(err, etcdclient.ErrEndpointPassword):
		r.reject(v, "the URL must not contain a password", "set auth.user and auth.passwordFile")
	case err != nil || !e.IsComplete():
		r.reject(v, "must be the client URL of a member", etcdclient.EndpointHint)
	case !strings.EqualFold(strings.TrimRight(v.text, "/"), e.String()):
		r.reject(v, "the URL must have only a host and a port", etcdclient.EndpointHint)
	case !e.RequiresTLS() && !insecure:
		r.reject(v, e.Scheme+":// is not encrypted", "use "+e.Scheme+"s://, or set tls.insecureTransport: true")
	}
}

func snapshotFrom(r *reader, v value) (string, bool) {
	if !slices.Contains([]string{"auto", "host", "stream"}, v.text) {
		r.reject(v, "must be auto, host or stream", "remove the key to let the daemon choose")
	}
	return v.text, true
}

func checkZone(r *reader, member string, v value) {
	switch {
	case !v.given():
		r.reject(v, "the zone name is missing", "add the member's zone, as in "+member+": zone-a")
	case v.text == "true" || v.text == "false":
		r.reject(v, "the zone name must be a string, not a boolean",
			`quote names such as "no", "on" and "off", which are booleans in YAML 1.1`)
	}
}

// storesOf resolves the names in a cluster's "stores" list against the defined stores. The bool is false if the list is
// missing or empty.
func (r *reader) storesOf(from section, stores []Store) ([]Store, bool) {
	e, ok := from.entry("stores")
	if !ok {
		return nil, false
	}

	wanted := r.list(e)
	var all []Store
	for i, v := range wanted {
		at := slices.IndexFunc(stores, func(s Store) bool { return s.Name == v.text })
		switch {
		case !v.checkable():
		case slices.ContainsFunc(wanted[:i], func(other value) bool { return other.text == v.text }):
			r.reject(v, "duplicate store "+strconv.Quote(v.raw), "remove one of them")
		case at < 0:
			r.reject(v, "unknown store "+strconv.Quote(v.raw), storeHint(v.text, stores))
		case samePlace(stores[at], all) != "":
			r.reject(v, "the store "+strconv.Quote(v.raw)+" has the same location as "+strconv.Quote(samePlace(stores[at], all)),
				"remove one of them: both would write to the same place, so there would be only one copy")
		default:
			all = append(all, stores[at])
		}
	}

	return all, len(wanted) > 0
}

// samePlace returns the name of the first store in others that has the same location as s, or "" if there is none.
func samePlace(s Store, others []Store) string {
	for _, o := range others {
		if p := s.place(); p != "" && p == o.place() {
			return o.Name
		}
	}
	return ""
}

// storeHint returns the hint for an "unknown store" error.
func storeHint(name string, stores []Store) string {
	var known []string
	for _, s := range stores {
		known = append(known, s.Name)
	}

	if near := nearest(name, known); near != "" {
		return "did you mean " + near + "?"
	}
	if len(known) == 0 {
		return "define it under stores at the top of the file"
	}
	return "defined stores: " + strings.Join(known, ", ")
}
