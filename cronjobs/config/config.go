// Package config reads the daemon's configuration file.
//
// What always holds: unknown and duplicate keys are errors. Each error names the file, the
// line, the problem and its fix, and all errors of a file are reported at once. Secrets come
// from ${VARIABLE} or from files, and never appear in an error.
//
// The method shape of each struct binds its fields to their keys. The JSON schema is made from these bindings.
package config

// File is a configuration.
type File struct {
	Path        string
	Server      Server
	Concurrency int    // runs at the same time on one instance, health not counted; default 4
	SpoolDir    string // "" is the temporary directory
	Webhooks    []Webhook
	Stores      []Store
	Clusters    []Cluster
	// HostCluster is the name of the cluster that keeps the files of the installer of this host, or "". A [Run] of any job has it.
	HostCluster string

	references []Reference
}

func (f *File) shape() *shape {
	f.Concurrency = 4
	return &shape{"the file", []key{
		part("server", f.Server.shape()),
		number("concurrency", &f.Concurrency),
		dir("spoolDir", &f.SpoolDir),
		{name: "webhooks", kind: aList, below: new(Webhook).shape(), read: func(r *reader, from section) bool {
			f.Webhooks = r.webhooks(from)
			return true
		}},
		{name: "stores", kind: byName, below: new(Store).shape(), read: func(r *reader, from section) bool {
			r.stores = r.storesByName(from)
			f.Stores = r.stores
			return true
		}},
		{name: "clusters", kind: aList, below: new(Cluster).shape(), example: "[{name: production, ...}]", read: func(r *reader, from section) bool {
			var given bool
			f.Clusters, given = r.clusters(from)
			return given
		}},
		{name: "defaults", kind: aSection, below: defaults()},
	}}
}

func (r *reader) file(root entry) *File {
	f := &File{Path: r.path}
	s := f.shape()
	from := section{r.mapping(s, "", root)}
	r.fill(s, from)
	if f.Concurrency < 1 {
		r.wrong(r.at(&f.Concurrency), "must be at least 1", "the default is 4")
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
