// Package config reads the daemon's configuration file.
//
// Unknown and duplicate keys are errors. Each error names the file, the line, the problem and its fix. All errors in
// a file are reported at once. Secrets come from ${VARIABLE} or from files, and never appear in an error.
//
// Each struct has a shape method that binds its fields to YAML keys. The JSON schema is generated from these bindings.
package config

// File is a parsed and validated configuration file.
type File struct {
	Path   string
	Server Server

	// Concurrency is the maximum number of jobs that one daemon runs at a time, not counting the health job. The default is 4.
	Concurrency int

	// SpoolDir is the directory for temporary snapshot files, or "" for the system's temporary directory.
	SpoolDir string

	Webhooks []Webhook
	Stores   []Store
	Clusters []Cluster

	// HostCluster is the name of the cluster whose backups include this host's installer files, as with "files:
	// kubeadm". It is "" if there is no such cluster. It is set even if the file is read for a single [Run].
	HostCluster string

	references []Reference
}

func (f *File) shape() *shape {
	store, _ := new(Store).shape()

	f.Concurrency = 4

	return &shape{"the file", []key{
		subsection("server", f.Server.shape()),
		number("concurrency", &f.Concurrency),
		dir("spoolDir", &f.SpoolDir),
		{name: "webhooks", kind: aList, below: new(Webhook).shape(), read: func(r *reader, from section) bool {
			f.Webhooks = r.webhooks(from)
			return true
		}},
		{name: "stores", kind: byName, below: store, read: func(r *reader, from section) bool {
			r.stores = r.storesByName(from)
			f.Stores = r.stores
			return true
		}},
		{name: "clusters", kind: aList, below: new(Cluster).shape(), example: "[{name: production, ...}]",
			read: func(r *reader, from section) bool {
				var given bool
				f.Clusters, given = r.clusters(from)
				return given
			}},
		{name: "defaults", kind: aSection, below: defaults()},
	}}
}

// file reads and validates the top-level mapping of the configuration.
func (r *reader) file(root entry) *File {
	f := &File{Path: r.path}
	s := f.shape()
	from := section{r.mapping(s, "", root)}
	r.fill(s, from)

	if f.Concurrency < 1 {
		r.reject(r.valueOf(&f.Concurrency), "must be at least 1", "the default is 4")
	}

	f.Server.Line = root.line
	if e, ok := from.entry("server"); ok {
		f.Server.Line = e.line
	}
	r.checkServer(&f.Server)

	r.separateForeign(f)
	f.HostCluster = hostCluster(f.Clusters)
	return f
}
