package installation

import (
	"maps"
	"net"
	"os"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage/kinds"
)

// Host is what init has found on a new host.
type Host struct {
	Config  []byte            // that it would write without an installation: one cluster, and one store
	Secrets map[string][]byte // of its store, its login, its webhook and its ping
	// IsStore reports whether a URL names the same place as its store.
	IsStore func(url string) bool
	// IsSigned means that the host has verified the signature of the backup.
	IsSigned bool
}

// Fit replaces the connection to etcd, and the credentials of one store, by those of a host. A webhook and a ping of the host win
// too. It returns the settings that it has left out, for people.
func (in *Installation) Fit(h Host) (omitted []string, _ error) {
	found, err := parse(h.Config)
	if err != nil {
		return nil, err
	}
	if err := in.collect(h.Secrets, in.secret); err != nil { // no other store may get the credentials of the host
		return nil, err
	}
	omitted = slices.Concat(in.omitPrograms(), in.omitOldHost(found), in.fitStore(found, h.IsStore))
	if !h.IsSigned {
		omitted = slices.Concat(omitted, in.omitDirectories(found), in.omitFiles())
	}
	in.fitConnection(found)
	in.fitAlerts(found)
	maps.Copy(in.Secrets, h.Secrets)
	return omitted, in.collect(nil, func(name string) ([]byte, error) {
		if content, ok := in.Secrets[name]; ok {
			return content, nil
		}
		return textfile.Read(name) // a certificate that the host has named for its store
	})
}

func (in *Installation) fitConnection(found *Installation) {
	cluster, from := in.cluster(), found.cluster()
	for i, key := range slices.Backward(keys(from)) {
		if key == "name" || key == "auth" || slices.Contains(hostKeys, key) {
			remove(cluster, key)
			cluster.Content = slices.Insert(cluster.Content, 0, from.Content[2*i], from.Content[2*i+1])
		}
	}
}

func (in *Installation) fitAlerts(found *Installation) {
	for _, given := range items(get(found.root(), "webhooks")) {
		all := items(get(in.root(), "webhooks"))
		all = slices.DeleteFunc(all, func(w *yaml.Node) bool { return textOf(get(w, "name")) == textOf(get(given, "name")) })
		set(in.root(), "webhooks", list(append(all, given)...))
	}
	if ping := get(found.cluster(), "jobs", "snapshot", "pingUrlFile"); ping != nil {
		job := get(in.cluster(), "jobs", "snapshot")
		remove(job, "pingUrl")
		set(job, "pingUrlFile", ping)
	}
}

// fitStore keeps the retention rules, and the parameters that the given URL lacks, such as a lock. A store at a new place replaces
// the only old one, or is added to several.
func (in *Installation) fitStore(found *Installation, isGiven func(url string) bool) (omitted []string) {
	given, stores := values(get(found.root(), "stores"))[0], get(in.root(), "stores")
	names := items(get(in.cluster(), "stores"))
	urlOf := func(name *yaml.Node) string { return textOf(get(stores, name.Value, "url")) }
	keepLike := func(name *yaml.Node) { set(given, "keep", get(stores, name.Value, "keep")) }

	switch i := slices.IndexFunc(names, func(name *yaml.Node) bool { return isGiven(urlOf(name)) }); {
	case i >= 0:
		addParams(get(given, "url"), urlOf(names[i]))
		keepLike(names[i])
		set(stores, names[i].Value, given)
	case len(names) == 1:
		omitted = []string{"the store " + urlOf(names[0])}
		keepLike(names[0])
		set(stores, names[0].Value, given)
	default:
		set(given, "keep", in.widestKeep(names)) // it may be a copy of any old store

		name := "new"
		for get(stores, name) != nil {
			name += "-new"
		}
		set(stores, name, given)
		set(in.cluster(), "stores", list(append(names, scalar(name))...))
	}
	return omitted
}

func addParams(url *yaml.Node, from string) {
	_, old, isOldValid := kinds.Find(from)
	_, u, isValid := kinds.Find(textOf(url))
	if isOldValid && isValid && old.RawQuery != "" {
		query := old.Query()
		maps.Copy(query, u.Query())
		u.RawQuery = query.Encode()
		setText(url, u.String())
	}
}

// omitPrograms removes the keys with which a forged installation could run a program.
func (in *Installation) omitPrograms() (omitted []string) {
	for _, at := range []struct{ section, key string }{{"rehearsal", "etcd"}, {"audit", "kubeconfigFile"}} {
		section := get(in.cluster(), at.section)
		if value := textOf(get(section, at.key)); value != "" {
			omitted = append(omitted, at.section+"."+at.key+": "+value)
		}
		remove(section, at.key)
	}
	return omitted
}

const needsSignature = ", which is restored only with --verify-key: add it to the configuration by hand"

// omitDirectories removes the directory stores that the host has not named, since init gives each of them to the service.
func (in *Installation) omitDirectories(found *Installation) (omitted []string) {
	cluster, stores := in.cluster(), get(in.root(), "stores")
	for _, name := range keys(stores) {
		store := get(stores, name)
		url := textOf(get(store, "url"))
		if !kinds.IsDirectory(url) || slices.Contains(values(get(found.root(), "stores")), store) {
			continue
		}
		omitted = append(omitted, "the store "+url+needsSignature)
		remove(stores, name)
		isNamed := func(n *yaml.Node) bool { return textOf(n) == name }
		removeItems(cluster, "stores", isNamed)
		if len(removeItems(cluster, "capture", isNamed)) > 0 && get(cluster, "capture") == nil {
			set(cluster, "capture", get(found.cluster(), "capture"))
		}
		if isNamed(get(cluster, "foreign", "store")) {
			remove(cluster, "foreign")
			remove(get(cluster, "jobs"), string(jobname.VerifyForeign))
		}
	}
	return omitted
}

// omitFiles leaves only the files of installers. A forged installation could ask for any file of the host.
func (in *Installation) omitFiles() (omitted []string) {
	for _, name := range removeItems(in.cluster(), "files", isPath) {
		omitted = append(omitted, "files: "+name+needsSignature)
	}
	return omitted
}

// omitOldHost removes a directory that this host lacks, and an address that only one host can have.
func (in *Installation) omitOldHost(found *Installation) (omitted []string) {
	root := in.root()
	spool := textOf(get(root, "spoolDir"))
	if _, err := os.Stat(spool); spool != "" && err != nil {
		omitted = append(omitted, "spoolDir: "+spool)
		remove(root, "spoolDir")
	}
	server := config.Server{Listen: textOf(get(root, "server", "listen"))}
	host, port, _ := server.HostPort() // a socket has no port
	fitsAll := host == "" || config.IsLoopback(host) || net.ParseIP(host).IsUnspecified()
	if port != 0 && !fitsAll {
		omitted = append(omitted, "server.listen: "+server.Listen)
		remove(root, "server")
	}
	if get(root, "server") == nil {
		set(root, "server", get(found.root(), "server"))
	}
	return omitted
}
