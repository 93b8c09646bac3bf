package config

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/status/jobname"
)

// Run describes a single run of one job. Such a run reads only the variables and files that the job needs, so its
// process does not need access to all secrets. See [Unused].
type Run struct {
	Job      jobname.Name
	Clusters []string // if empty, all clusters that schedule the job
}

// etcdJobs lists the jobs that connect to etcd. Some of them connect only to take the lock.
var etcdJobs = slices.DeleteFunc(slices.Clone(jobname.All), func(job jobname.Name) bool {
	return job == jobname.Verify || job == jobname.VerifySample || job == jobname.VerifyForeign
})

// usedBy maps cluster keys to the jobs that need them. Keys that are not listed are read for every job.
//
// The snapshot job needs identityFiles because it reads each new backup back from the store.
var usedBy = map[string][]jobname.Name{
	"files":                      {jobname.Snapshot},
	"dataDir":                    {jobname.Snapshot},
	"encryption.recipients":      {jobname.Snapshot},
	"encryption.recipientsFiles": {jobname.Snapshot},
	"encryption.signKeyFile":     {jobname.Snapshot},
	"encryption.identityFiles":   {jobname.Snapshot, jobname.Verify, jobname.Rehearse, jobname.Audit, jobname.VerifyForeign},
	"audit.kubeconfigFile":       {jobname.Audit},
	"tls.caFile":                 etcdJobs,
	"tls.certFile":               etcdJobs,
	"tls.keyFile":                etcdJobs,
	"auth":                       etcdJobs,
}

// Unused returns the cluster keys that a [Run] of the job does not read, in the form KEY or SECTION.KEY.
//
// A Run also skips the "server" section, the clusters that it does not select, the stores that no selected cluster
// uses, and the ping URLs of other jobs.
func Unused(job jobname.Name) []string {
	keys := slices.Sorted(maps.Keys(usedBy))
	isUsed := func(key string) bool { return slices.Contains(usedBy[key], job) }
	return slices.DeleteFunc(keys, isUsed)
}

// scope selects the part of a configuration that is read for a [Run].
type scope struct {
	job      jobname.Name
	unused   []string
	clusters []bool // clusters[i] is true if cluster i of the file is selected
	stores   []string
}

// readRun reads the configuration for o.Run in two passes. The first pass validates the whole file, with placeholders
// for missing secrets. The second pass reads only the part that the run needs.
func readRun(path string, data []byte, o Options) (*File, error) {
	if !slices.Contains(jobname.All, o.Run.Job) {
		return nil, fail.WithHint(fail.Usagef("--once %q: there is no such job", o.Run.Job), "one of %s", jobList())
	}

	o.ReadFile = readOnce(o.ReadFile)
	whole, err := readPart(path, data, o.OrPlaceholders(), nil)
	if err != nil {
		return nil, err
	}

	s, err := o.Run.scope(whole)
	if err != nil {
		return nil, err
	}
	part, err := readPart(path, data, o, s)
	if err != nil {
		return nil, err
	}

	part.HostCluster = whole.HostCluster
	return part, nil
}

// readOnce wraps read with a cache, because a secret file may be a pipe, which can be read only once.
func readOnce(read func(string) ([]byte, error)) func(string) ([]byte, error) {
	known := make(map[string]func() ([]byte, error))
	return func(name string) ([]byte, error) {
		if known[name] == nil {
			known[name] = sync.OnceValues(func() ([]byte, error) { return read(name) })
		}
		return known[name]()
	}
}

// OrPlaceholders returns a copy of o in which missing or empty secret files and variables read as [Placeholder].
func (o Options) OrPlaceholders() Options {
	strict := o.withDefaults()

	o.ReadFile = func(name string) ([]byte, error) {
		if data, err := strict.ReadFile(name); err == nil && textfile.FirstLine(data) != "" {
			return data, nil
		}
		return []byte(Placeholder), nil
	}
	o.LookupEnv = func(name string) (string, bool) {
		if value, _ := strict.LookupEnv(name); textfile.TrimLineBreak(value) != "" {
			return value, true
		}
		return Placeholder, true
	}
	return o
}

func (r *Run) scope(f *File) (*scope, error) {
	s := &scope{job: r.Job, unused: Unused(r.Job)}
	var all []string
	for _, c := range f.Clusters {
		named := slices.Contains(r.Clusters, c.Name)
		if named && !c.Has(r.Job) {
			return nil, fail.WithHint(fail.Usagef("cluster %s has no job %s", c.Name, r.Job),
				"add a schedule for the job under the jobs key in %s", f.Path)
		}

		chosen := named || len(r.Clusters) == 0 && c.Has(r.Job)
		all = append(all, c.Name)
		s.clusters = append(s.clusters, chosen)
		for _, store := range append(slices.Clone(c.Stores), c.Foreign.Store) {
			if chosen {
				s.stores = append(s.stores, store.Name)
			}
		}
	}

	for _, name := range r.Clusters {
		if !slices.Contains(all, name) {
			return nil, fail.WithHint(fail.Usagef("no cluster %s in %s", name, f.Path), "it has: %s", strings.Join(all, ", "))
		}
	}
	if !slices.Contains(s.clusters, true) {
		return nil, fail.WithHint(fail.Usagef("no cluster in %s has the job %s", f.Path, r.Job),
			"add a schedule for the job under the jobs key")
	}

	return s, nil
}

func jobList() string {
	var names []string
	for _, name := range jobname.All {
		names = append(names, string(name))
	}
	return strings.Join(names, ", ")
}

// omits reports whether the given key of m is outside the scope and must be skipped. A nil scope omits nothing.
func (s *scope) omits(m *mapping, of *shape, key string) bool {
	switch {
	case s == nil:
		return false
	case m.path == "":
		return key == "server"
	case of == nil:
		return m.path == "stores" && !slices.Contains(s.stores, key)
	case of.isJob():
		return strings.HasPrefix(key, pingKey) && !strings.HasSuffix(m.path, "."+string(s.job))
	case of.name == clusterShape || of.name == defaultsShape:
		return slices.Contains(s.unused, key)
	}
	return slices.Contains(s.unused, of.name+"."+key)
}
