package installation

import (
	"maps"
	"net"
	"os"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage/kinds"
)

// Host describes the settings that "etcdha init" has determined for a new host.
type Host struct {
	// Config is the configuration that init would write if there were no saved installation. It has one cluster and one store.
	Config []byte

	// Secrets holds the secret files that Config uses for the store, the etcd login, the webhook and the ping.
	Secrets map[string][]byte

	// IsStore reports whether url points to the same location as the store in Config.
	IsStore func(url string) bool

	// IsSigned is true if the host has verified the signature of the backup.
	IsSigned bool
}

// Fit adapts the installation to a new host. It takes the etcd connection and the credentials of one store from h. A
// webhook or ping in h also overrides the saved setting. Fit returns human-readable descriptions of the settings that
// it dropped.
func (in *Installation) Fit(h Host) (omitted []string, _ error) {
	host, err := parse(h.Config)
	if err != nil {
		return nil, err
	}

	// Rename saved secrets whose names collide with the host's secrets, so that no other store gets the host's credentials.
	if err := in.collectSecrets(h.Secrets, in.secret); err != nil {
		return nil, err
	}

	omitted = slices.Concat(in.omitPrograms(), in.omitOldHost(host), in.fitStore(host, h.IsStore))
	if !h.IsSigned {
		omitted = slices.Concat(omitted, in.omitDirectories(host), in.omitFiles())
	}

	in.fitConnection(host)
	in.fitAlerts(host)

	maps.Copy(in.Secrets, h.Secrets)
	return omitted, in.collectSecrets(nil, func(name string) ([]byte, error) {
		if content, ok := in.Secrets[name]; ok {
			return content, nil
		}
		// Any other name is a certificate file of the host's store. Read that file from disk.
		return textfile.Read(name)
	})
}

// fitConnection copies the cluster name and the etcd connection settings from the host's configuration.
func (in *Installation) fitConnection(host *Installation) {
	cluster := in.cluster()
	from := host.cluster()
	for i, key := range slices.Backward(keys(from)) {
		if key == "name" || key == "auth" || slices.Contains(hostKeys, key) {
			remove(cluster, key)
			cluster.Content = slices.Insert(cluster.Content, 0, from.Content[2*i], from.Content[2*i+1])
		}
	}
}

// fitAlerts copies the webhooks and the snapshot job's ping URL from the host's configuration.
func (in *Installation) fitAlerts(host *Installation) {
	for _, given := range items(get(host.root(), "webhooks")) {
		all := items(get(in.root(), "webhooks"))
		all = slices.DeleteFunc(all, func(w *yaml.Node) bool { return textOf(get(w, "name")) == textOf(get(given, "name")) })
		set(in.root(), "webhooks", list(append(all, given)...))
	}

	if ping := get(host.cluster(), "jobs", "snapshot", "pingUrlFile"); ping != nil {
		job := get(in.cluster(), "jobs", "snapshot")
		remove(job, "pingUrl")
		set(job, "pingUrlFile", ping)
	}
}

// fitStore merges the host's store into the installation, and preserves the saved retention rules.
//
//   - If a saved store has the same location, the host's store replaces it. URL parameters that the host did not set,
//     such as the object lock, are preserved.
//   - Otherwise, if there is only one saved store, the host's store replaces it.
//   - Otherwise, the host's store is added.
func (in *Installation) fitStore(host *Installation, isGiven func(url string) bool) (omitted []string) {
	given := values(get(host.root(), "stores"))[0]
	stores := get(in.root(), "stores")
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
		// The new store may be a copy of any of the saved stores, so give it retention rules that keep whatever any of them
		// keeps.
		set(given, "keep", in.widestKeep(names))

		name := "new"
		for get(stores, name) != nil {
			name += "-new"
		}
		set(stores, name, given)
		set(in.cluster(), "stores", list(append(names, scalar(name))...))
	}
	return omitted
}

// addParams copies the query parameters of oldURL to url. Parameters that url already has are not overwritten.
func addParams(url *yaml.Node, oldURL string) {
	_, old, isOldValid := kinds.Find(oldURL)
	_, u, isValid := kinds.Find(textOf(url))
	if isOldValid && isValid && old.RawQuery != "" {
		query := old.Query()
		maps.Copy(query, u.Query())
		u.RawQuery = query.Encode()
		setText(url, u.String())
	}
}

// omitPrograms removes the settings that can make the daemon run a program. An attacker could put such settings into a forged
// copy of the saved configuration.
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

const needsSignature = ", which is restored only from a backup with a verified signature: add it to the configuration by hand"

// omitDirectories removes the directory stores that the saved configuration names but the host's configuration does not. It is
// needed if the saved configuration is unsigned, and so could be forged. "etcdha init" makes the service user the owner of each
// directory store, so a forger could otherwise choose which directories change their owner.
func (in *Installation) omitDirectories(host *Installation) (omitted []string) {
	cluster := in.cluster()
	stores := get(in.root(), "stores")

	for _, name := range keys(stores) {
		store := get(stores, name)
		url := textOf(get(store, "url"))
		if !kinds.IsDirectory(url) || slices.Contains(values(get(host.root(), "stores")), store) {
			continue
		}

		omitted = append(omitted, "the store "+url+needsSignature)
		remove(stores, name)

		// Remove all references to the store.
		isNamed := func(n *yaml.Node) bool { return textOf(n) == name }
		removeItems(cluster, "stores", isNamed)
		if len(removeItems(cluster, "capture", isNamed)) > 0 && get(cluster, "capture") == nil {
			set(cluster, "capture", get(host.cluster(), "capture"))
		}
		if isNamed(get(cluster, "foreign", "store")) {
			remove(cluster, "foreign")
			remove(get(cluster, "jobs"), string(jobname.VerifyForeign))
		}
	}

	return omitted
}

// omitFiles removes all paths from the "files" setting, leaving only presets such as "kubeadm". A forged installation
// could otherwise add any file of the host to the backups.
func (in *Installation) omitFiles() (omitted []string) {
	for _, name := range removeItems(in.cluster(), "files", isPath) {
		omitted = append(omitted, "files: "+name+needsSignature)
	}
	return omitted
}

// omitOldHost removes settings that were specific to the old host: a spool directory that does not exist here, and a
// server that listens on a host-specific address.
func (in *Installation) omitOldHost(host *Installation) (omitted []string) {
	root := in.root()
	spool := textOf(get(root, "spoolDir"))
	if _, err := os.Stat(spool); spool != "" && err != nil {
		omitted = append(omitted, "spoolDir: "+spool)
		remove(root, "spoolDir")
	}

	server := config.Server{Listen: textOf(get(root, "server", "listen"))}
	address, port, _ := server.HostPort() // port is 0 for a Unix socket
	fitsAll := address == "" || ipaddress.IsLoopback(address) || net.ParseIP(address).IsUnspecified()
	if port != 0 && !fitsAll {
		omitted = append(omitted, "server.listen: "+server.Listen)
		remove(root, "server")
	}

	if get(root, "server") == nil {
		set(root, "server", get(host.root(), "server"))
	}
	return omitted
}
