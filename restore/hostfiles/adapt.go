package hostfiles

import (
	"bytes"
	"context"
	"crypto/x509"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
)

// withInactiveName returns f with a new name in the same directory. No program reads a file with that name.
func withInactiveName(f snapshot.HostFile, id string) snapshot.HostFile {
	// kubelet runs every manifest in its directory whatever the suffix, unless the file is hidden. So hide a manifest with
	// a dot.
	if pod, err := staticpod.Parse(f.Name, f.Data); err == nil && len(pod.Containers) > 0 {
		f.Name = path.Join(path.Dir(f.Name), "."+path.Base(f.Name))
	}
	f.Name += ".from-" + id
	return f
}

// vipIdentity matches the node name that kube-vip uses in its leader election. If two nodes used the same name, both would
// claim the virtual IP address.
var vipIdentity = regexp.MustCompile(`(vip_nodename["']?,?\s+value:\s*["']?)[\w.-]+`)

// forThisNode returns the content of f, with the kube-vip node name replaced by the name of this node.
func forThisNode(f snapshot.HostFile) []byte {
	name, err := host.NodeName()
	if err != nil || isOnHost(f) {
		return f.Data
	}
	return vipIdentity.ReplaceAll(f.Data, []byte("${1}"+name))
}

// isOnHost reports whether f already exists on this host with the same content.
func isOnHost(f snapshot.HostFile) bool {
	existing, err := textfile.Read(f.Name)
	return err == nil && bytes.Equal(existing, f.Data)
}

// adaptConfig edits the backed-up configuration files of an installer such as k3s, so that another host's settings do not
// take effect on this host. The user may get no chance to make these edits, because a script can start the installer right
// after the files are restored.
func (p placer) adaptConfig(ctx context.Context, files []snapshot.HostFile, id string) (adapted []snapshot.HostFile) {
	hasHostConfig := slices.ContainsFunc(p.installer.Server.Configs, func(name string) bool {
		return !slices.ContainsFunc(files, func(f snapshot.HostFile) bool { return f.Name == name && isOnHost(f) })
	})

	for _, f := range files {
		inactiveCopy := withInactiveName(f, id)
		switch {
		case !p.installer.IsConfig(f.Name) || isOnHost(f):
		// This host has its own configuration, so restore every backed-up configuration file under an inactive name. Even
		// a drop-in file from the backup would override this host's addresses.
		case hasHostConfig:
			f = inactiveCopy
			p.log.Warn("this host's "+p.installer.Name+" configuration was not replaced. With --apply, the backed-up file gets another name. "+
				"Copy the cluster-wide settings, such as the kube-apiserver flags, from that file into this host's configuration",
				"from", f.Name)
		default:
			data, removed := p.withoutOtherHost(ctx, f.Data)
			if len(removed) > 0 {
				f.Data = data
				adapted = append(adapted, inactiveCopy)
				p.log.Warn("settings specific to the old host were omitted: add the equivalent settings for this host", "file",
					f.Name, "keys", strings.Join(removed, ","))
			}
		}
		adapted = append(adapted, f)
	}
	return adapted
}

// withoutOtherHost removes host-specific settings from the configuration file of an installer such as k3s. It always
// removes the address of the server to join. If the file comes from another node, it also removes that node's name and
// addresses. It returns an invalid file unchanged, because the installer will refuse that file anyway.
func (p placer) withoutOtherHost(ctx context.Context, config []byte) (_ []byte, removed []string) {
	var document yaml.Node
	err := yaml.Unmarshal(config, &document)
	if err != nil || len(document.Content) == 0 || document.Content[0].Kind != yaml.MappingNode {
		return config, nil
	}

	r := p.installer.Recovery
	mapping := document.Content[0]
	pairs := slices.Collect(slices.Chunk(mapping.Content, 2))
	isSameNode := slices.ContainsFunc(pairs, func(pair []*yaml.Node) bool {
		address, _, _ := strings.Cut(slices.Concat(pair[1].Content, pair[1:])[0].Value, ",") // a list of addresses counts as its first entry
		return slices.Contains(r.PeerAddress, pair[0].Value) && host.IsNamed(ctx, address)
	})

	mapping.Content = nil
	for _, pair := range pairs {
		key := strings.TrimSuffix(pair[0].Value, "+")
		isOfOtherNode := !isSameNode && slices.Contains(r.OfNode, key)
		if slices.Contains(r.Join, key) || isOfOtherNode {
			removed = append(removed, key)
		} else {
			mapping.Content = append(mapping.Content, pair...)
		}
	}

	if len(mapping.Content) == 0 {
		return nil, removed // with "{}", the file would become invalid when the user appends a line
	}
	data, err := yaml.Marshal(&document)
	if err != nil {
		return config, nil
	}
	return data, removed
}

// reconcile handles a file that differs between the backup and this host. It accepts the host's version, unless the
// cluster depends on the backup's version. reconcile may write the backup's version next to the host's version, under a
// new name. In that case, it sets f.Name to the new name.
func (p placer) reconcile(f *snapshot.HostFile, backupFiles []snapshot.HostFile, id string) (state State, err error) {
	normalize := func(data []byte) string {
		return strings.TrimSpace(strings.ReplaceAll(string(textfile.Decode(data)), "\r\n", "\n"))
	}

	// The error can be ignored, because the caller has just read the file.
	existing, _ := textfile.Read(f.Name)
	switch {
	case normalize(existing) == normalize(f.Data):
		return Same, nil
	case p.installer.Reissues(f.Name), isValidEtcdClient(f.Name, backupFiles):
		return Reissued, nil
	case !clusterkeys.IsKey(f.Name, f.Data):
		*f = withInactiveName(*f, id)
		p.log.Warn(
			"an existing file on this host was not replaced. The version in the backup gets the suffix .from-ID instead: compare the two files",
			"kept", f.Name)
		return p.place(*f)
	}
	return Differs, nil
}

// isValidEtcdClient reports whether name is kube-apiserver's etcd client certificate or its key, and a CA in the backup has
// signed the certificate on this host.
func isValidEtcdClient(name string, backupFiles []snapshot.HostFile) bool {
	stem := strings.TrimSuffix(name, path.Ext(name))
	if path.Base(stem) != "apiserver-etcd-client" {
		return false
	}

	pair, err := textfile.KeyPair(stem+".crt", stem+".key")
	if err != nil {
		return false
	}

	roots := x509.NewCertPool()
	for _, f := range backupFiles {
		roots.AppendCertsFromPEM(f.Data)
	}
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return err == nil
}
