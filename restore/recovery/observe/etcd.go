package observe

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/restore/recovery"
)

// etcdOf returns how this host runs etcd, which data it has, and whether it serves.
func etcdOf(ctx context.Context, setup *etcdflags.Setup, client clients, known *recovery.Data) recovery.Etcd {
	e := settingsOf(setup)
	program := host.ProgramOf(setup)
	e.Server = setup.Server()
	e.Logins = client.logins()
	if setup.IsManaged() {
		e.Manager = setup.Installer.Name
	}
	if setup.Path != "" {
		e.Unmanageable = remote.NewFailure(host.CheckManageable(setup))
	}

	inUse := datadir.InUse(datadir.In(e.DataDir).DB)
	e.Runs = inUse || program.HasProcess(ctx)
	e.User = program.User(ctx)
	switch e.Service {
	case membership.RenderStaticPod:
		e.Enabled = setup.Path == etcdflags.Manifest // even if kubelet is stopped, it will start the pod eventually
		e.Aside = e.Runs && !e.Enabled
	case membership.RenderSystemd:
		e.Enabled = e.Runs || !host.IsStopped(ctx, setup.Name) || host.IsEnabled(ctx, setup.Name)
	}

	e.Enabled = e.Enabled || e.Runs
	if e.Runs {
		queryOwnMember(ctx, client, &e)
	}
	if e.PathErr != nil {
		return e
	}

	// A member that etcdha cannot reach would look as if it never started.
	if len(client) > 0 && e.Serving == nil && e.ClientErr == nil {
		e.ClientErr = remote.NewFailure(host.CheckOwnName(ctx, client[0].Endpoints[0], setup.Flags))
	}

	e.DiskErr = remote.NewFailure(host.CheckWritable(setup, e.DataDir, e.User))
	if e.WALDir != "" {
		e.OldData, _ = filepath.Glob(filepath.Clean(e.WALDir) + ".[0-9a-f]*.*")
	}
	members, _ := filepath.Glob(filepath.Join(e.DataDir, `member[._\-]*`))
	e.OldData = append(e.OldData, members...)

	e.Data = readData(ctx, e.DataDir, e.WALDir, known)
	switch {
	case e.Data == nil:
	case e.Serving != nil:
		e.Serving.DeletedSystem = e.Serving.LacksSystem && e.Data.UID != ""
		e.Data.Empty = e.Serving.Empty
		if !e.Data.Busy {
			e.Serving.APIServers = e.Data.APIServers
		}
	case e.Data.Stamp == "" && isLoading(ctx, setup, &e):
		e.Data.Busy = true
	}
	return e
}

func settingsOf(setup *etcdflags.Setup) (e recovery.Etcd) {
	var err error
	e.DataDir, e.WALDir, err = host.Directories(setup)
	e.PathErr = remote.NewFailure(err)
	if setup.Path == "" {
		return e
	}

	e.Service = membership.RenderSystemd
	if setup.DataDir() == "" && setup.CheckEditable() != nil { // a script hides the settings, so etcd's defaults do not apply
		return e
	}

	// values returns the values of an etcd flag, or the given default if the flag is not set. It puts the default in front
	// of the real flags, because the last occurrence of a flag wins.
	values := func(name, unset string) []string {
		return etcdflags.Values(append([]string{"--" + name + "=" + unset}, setup.Flags...), name)
	}

	e.Name = cmp.Or(setup.Value("name"), host.DefaultName)
	e.PeerURLs = values("initial-advertise-peer-urls", host.DefaultPeerURL)
	e.ClientURLs = values("advertise-client-urls", "http://localhost:2379")
	if etcdflags.IsOn(setup.Flags, "force-new-cluster") {
		e.ForcedIn = setup.Path
	}
	if setup.Image != "" {
		e.Service = membership.RenderStaticPod
	}
	return e
}

// isLoading reports whether a running etcd is still loading its data. etcd answers its peers only after loading, and
// exits if the data is damaged.
func isLoading(ctx context.Context, setup *etcdflags.Setup, e *recovery.Etcd) bool {
	if len(e.PeerURLs) == 0 || e.ClientErr != nil || len(invalidCertificates(setup, e)) > 0 {
		return false
	}

	// etcd may not listen on loopback. If it does, it closes a connection whose source is not an address of the certificate's name.
	if host.IsLoopbackName(ctx, e.PeerURLs[0]) {
		return false
	}

	state := probePeer(ctx, setup, e.PeerURLs[0]).State
	return state == recovery.Listens || state == recovery.Closed
}

// clientOf returns the client configuration with which etcdha connects to the member on this host.
func clientOf(setup *etcdflags.Setup, apiServer *etcdservers.File) etcdclient.Config {
	pki := host.CertificatesDir()
	config, source := host.FindEtcd(nil, setup, pki)
	config.InsecureTransport = true // without certificates, a Unix socket has no TLS
	if source == "" {
		config.Endpoints = []string{"http://" + host.DefaultEndpoint}
	}

	if other, _ := host.FindEtcd(apiServer, setup, pki); other.Cert != "" {
		config.CACert = other.CACert
		config.Cert = other.Cert
		config.Key = other.Key
	}
	return config
}

// clients is a list of etcd client configurations. They are tried in order until the server accepts one.
type clients []etcdclient.Config

// clientsOf returns the configured login, if any, followed by the host's own credentials. The host's credentials are a
// fallback, because the configured login may be out of date.
func clientsOf(own etcdclient.Config, login *etcdclient.Config) clients {
	if login == nil {
		return clients{own}
	}
	first := *login
	first.Endpoints = own.Endpoints
	return clients{first, own}
}

// withQuorum calls fn with the first client that the server accepts, if a voter with a quorum serves at url. If all
// clients are rejected, it returns the first error.
func (all clients) withQuorum(ctx context.Context, url string, fn func(context.Context, *clientv3.Client, *recovery.State)) error {
	err := withQuorum(ctx, all[0], url, fn)
	if err != nil && len(all) > 1 && all[1:].withQuorum(ctx, url, fn) == nil {
		return nil
	}
	return err
}

// queryOwnMember records in e the state that the local member serves, or the error if the member rejects the client.
func queryOwnMember(ctx context.Context, all clients, e *recovery.Etcd) {
	config := all[0]
	endpoint := config.Endpoints[0]
	err := all.withQuorum(ctx, endpoint, func(ctx context.Context, client *clientv3.Client, s *recovery.State) {
		e.Serving = s
		e.Unmarked = s.UID != "" && lacksLabel(ctx, client)
		queryKubeadmServers(ctx, client, s)
		e.Unfinished = unfinished.InCluster(ctx, client.ActiveConnection())
		if alarms, err := client.AlarmList(ctx); err == nil && len(alarms.Alarms) > 0 {
			e.Alarm = alarms.Alarms[0].Alarm.String()
		}
	})

	hint := advice.Hintf("no data loss was detected; check that this command works on that host: %s", advice.MemberStatus)
	if isDenied(err) {
		hint = advice.Prose("etcd asks for a login: add --user NAME for a user with the root role")
	}
	if err != nil {
		e.ClientErr = remote.NewFailure(fail.WithHint(fmt.Errorf("etcd is running, but connecting to %s with %s failed: %w",
			endpoint, cmp.Or(config.Cert, "no certificate"), err), "%s", hint))
	}
}

// lacksLabelAt calls [lacksLabel] on the first of the etcd servers that has a quorum.
func (all clients) lacksLabelAt(ctx context.Context, urls []string) (lacks bool) {
	hasServed := false
	for i := 0; i < len(urls) && !hasServed; i++ {
		// Ignore a rejection, because the next server may accept the client.
		_ = all.withQuorum(ctx, urls[i], func(ctx context.Context, client *clientv3.Client, s *recovery.State) {
			hasServed = true
			lacks = s.UID != "" && lacksLabel(ctx, client)
		})
	}
	return lacks
}

// lacksLabel reports whether this host's Node is missing, or lacks the control-plane label. It reports false if the
// Node cannot be read.
func lacksLabel(ctx context.Context, client clientv3.KV) bool {
	name, err := host.NodeName()
	if err != nil {
		return false
	}

	found, err := client.Get(ctx, registry+"minions/"+name)
	if err != nil {
		return false
	}

	var node corev1.Node
	if len(found.Kvs) > 0 && kubeobject.Decode(found.Kvs[0].Value, &node) != nil {
		return false
	}
	_, marked := node.Labels[host.ControlPlaneRole]
	return !marked
}

// eventsOf describes this host's member of the separate etcd for events, or returns nil if there is none.
func eventsOf(ctx context.Context) *recovery.Events {
	setup := etcdflags.OfEvents("/")
	e := settingsOf(setup)
	if setup.Path == "" || e.PathErr != nil {
		return nil
	}

	d := readData(ctx, e.DataDir, e.WALDir, nil)
	return &recovery.Events{Name: e.Name, PeerURLs: e.PeerURLs, HasData: d != nil && d.Damage == "", Runs: host.Events().HasProcess(ctx)}
}
