package observe

import (
	"context"
	"errors"
	"net"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const (
	registry = apiserver.DefaultEtcdPrefix + "/"

	// rootCA is the key of the ConfigMap with the Kubernetes CA. It is created shortly after [dbfile.KubeSystem].
	rootCA = registry + "configmaps/kube-system/kube-root-ca.crt"

	// apiServerLeases is a prefix with one key for each kube-apiserver. A kube-apiserver renews its key every 10
	// seconds, and deletes the key on shutdown.
	apiServerLeases = registry + "masterleases/"
)

// automaticPrefixes lists the key prefixes, relative to [registry], that kube-apiserver, controllers and kubelets write
// to an empty cluster.
var automaticPrefixes = strings.Fields(`
	apiregistration.k8s.io/ certificatesigningrequests/ clusterrolebindings/ clusterroles/ clustertrustbundles/ csinodes/ events/ flowschemas/
	ipaddresses/ leases/ masterleases/ minions/ peerserverleases/ priorityclasses/ prioritylevelconfigurations/ ranges/ servicecidrs/
	namespaces/default namespaces/kube- pods/kube-system/ rolebindings/kube- roles/kube- serviceaccounts/default/default serviceaccounts/kube-
	endpointslices/default/kubernetes services/endpoints/default/kubernetes services/specs/default/kubernetes
	configmaps/kube-system/extension-apiserver-authentication configmaps/kube-system/kube-apiserver-legacy-service-account-token-tracking`)

// isAutomatic reports whether a key appears in an empty cluster without any user action.
func isAutomatic(key string) bool {
	name, isObject := strings.CutPrefix(key, registry)
	if !isObject {
		return key == "compact_rev_key" || strings.HasPrefix(key, apiserver.Prefix)
	}

	hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	return path.Base(name) == path.Base(rootCA) || slices.ContainsFunc(automaticPrefixes, hasPrefix)
}

// setInstallation sets s.UID and s.InstalledAt from the encoded kube-system namespace.
func setInstallation(s *recovery.State, value []byte) {
	var namespace corev1.Namespace
	if kubeobject.Decode(value, &namespace) == nil {
		s.UID = string(namespace.UID)
		s.InstalledAt = namespace.CreationTimestamp.Time
	}
}

// readDB returns as much of a db's content as is readable, and the index of the last applied raft entry.
func readDB(ctx context.Context, db *dbfile.File) (c *recovery.Content, applied uint64, err error) {
	c = &recovery.Content{State: recovery.State{Size: db.Size()}}
	content, err := db.Content(ctx)
	if err != nil {
		return c, 0, err
	}

	c.Storage = content.StorageVersion
	last, err := db.LastRevision(ctx)
	c.Members = content.Members
	c.Removed = content.Removed
	c.Revision = max(last, content.CompactRevision)

	var usersErr error
	if content.AuthEnabled {
		c.Users, usersErr = usersOf(ctx, db)
	}

	return c, content.RaftIndex, errors.Join(err, usersErr, readOldest(ctx, db, c), readAPIServers(ctx, db, &c.State))
}

// errStopIteration ends an iteration over the records early.
var errStopIteration = errors.New("enough was read")

// readOldest reads the objects that identify a cluster. They are among the oldest records of the db, unless they were edited.
func readOldest(ctx context.Context, db *dbfile.File, c *recovery.Content) error {
	left := 100_000
	isKubernetes := false
	isEmpty := c.Revision < recovery.RestoredRevision
	hasSystem := false

	err := db.ForEachRecord(ctx, 0, func(r dbfile.Record) error {
		key := string(r.Key)
		var ca corev1.ConfigMap
		switch {
		case key == dbfile.KubeSystem:
			hasSystem = true
			setInstallation(&c.State, r.Value)
		case key == kubeadmConfig:
			setKubeadmServers(&c.State, r.Value)
		case key == rootCA && kubeobject.Decode(r.Value, &ca) == nil:
			c.KubernetesCAs = fingerprints([]byte(ca.Data["ca.crt"]))
		}

		left--
		isKubernetes = isKubernetes || strings.HasPrefix(key, registry)
		isEmpty = isEmpty && isAutomatic(key)
		if isIdentified := c.UID != "" || !isKubernetes; left <= 0 && isIdentified && !isEmpty {
			return errStopIteration
		}
		return nil
	})

	c.Empty = isEmpty && err == nil
	c.LacksSystem = !hasSystem && err == nil
	if errors.Is(err, errStopIteration) {
		return nil
	}
	return err
}

// readAPIServers sets s.APIServers from the leases in the most recent revisions.
func readAPIServers(ctx context.Context, db *dbfile.File, s *recovery.State) error {
	const newest = 50_000
	s.APIServers = make(map[string]bool)
	return db.ForEachRecord(ctx, max(0, s.Revision-newest), func(r dbfile.Record) error {
		if address, ok := strings.CutPrefix(string(r.Key), apiServerLeases); ok && net.ParseIP(address) != nil {
			s.APIServers[address] = !r.Tombstone
		}
		return nil
	})
}
