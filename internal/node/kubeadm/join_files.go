package kubeadm

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/filesearch"
	"github.com/etcdha/etcdha/internal/node/staticpod"
)

// JoinFiles are the files that an additional control-plane node needs, but that "kubeadm join" neither creates nor copies.
type JoinFiles struct {
	// Shared lists the files that must be the same on all nodes, such as service account keys.
	Shared []string

	// PerHost lists the files that may differ between nodes: patches, a program's own certificates, and files that a
	// pod mounts but no setting refers to.
	PerHost []string

	// Omitted lists the skipped files, each with the reason.
	Omitted []string
}

// identityFlags name the certificates and keys with which a program of the control plane identifies itself.
var identityFlags = []string{
	"tls-cert-file", "tls-private-key-file", "etcd-certfile", "etcd-keyfile", "kubelet-client-certificate", "kubelet-client-key",
	"proxy-client-cert-file", "proxy-client-key-file", "kubeconfig", "authentication-kubeconfig", "authorization-kubeconfig",
}

// FindJoinFiles returns the files that an additional control-plane node needs. They are the [Patches], and the files
// that the manifests of kube-apiserver, kube-controller-manager and kube-scheduler refer to, directly or indirectly.
// root is the host's root directory. Unlike in [Files], the returned paths do not include root.
func FindJoinFiles(root string) (JoinFiles, error) {
	host := os.DirFS(root)
	skipped := slices.Concat(madeByJoin(host), filesearch.OfSystem)
	s := &search{root: root}
	isSkipped := func(name string) bool { return slices.Contains(skipped, name) || slices.Contains(s.logs, name) }
	s.Search = filesearch.New(root, isSkipped)

	var named, mounted, identities []string
	for _, program := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
		p, err := staticpod.Read(host, staticpod.Find(host, program))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return JoinFiles{}, err
		}

		s.addPod(p)
		// Also take the paths directly from the flags, because addPod skips large files, binary files and files in /run.
		named = append(named, flagValues(p)...)
		mounted = append(mounted, p.HostPaths...)
		identities = append(identities, namedIn(p, identityFlags)...)
		skipped = append(skipped, p.Path)
	}
	named = append(named, s.Found...)
	s.addPatches()

	var files JoinFiles
	all := slices.Concat(named, mounted, s.Found)
	slices.Sort(all)
	for _, name := range slices.Compact(all) {
		info, err := os.Stat(filepath.Join(root, name))
		if err != nil || !info.Mode().IsRegular() || isSkipped(name) {
			continue
		}

		if slices.Contains(named, name) && !slices.Contains(identities, name) {
			files.Shared = append(files.Shared, name)
		} else {
			files.PerHost = append(files.PerHost, name)
		}
		s.Retract(name)
	}

	files.Omitted = s.Omitted
	return files, nil
}

// madeByJoin returns the files that kubeadm join writes. If the cluster has an external CA, the administrator provides
// these files for each host instead.
func madeByJoin(host fs.FS) []string {
	files := Kubeconfigs()
	for _, name := range Certificates(host) {
		files = append(files, name, strings.TrimSuffix(name, ".crt")+".key")
	}

	certificates := CertificatesDir(host)
	for _, name := range sharedFiles {
		files = append(files, path.Join(certificates, name))
	}
	return files
}

// flagValues returns the host paths of all flag values that point into the pod's volumes.
func flagValues(p *staticpod.Pod) (names []string) {
	for _, c := range p.Containers {
		for _, word := range c.Args {
			value := word[strings.IndexByte(word, '=')+1:]
			if name, _ := c.Mounts.OnHost(value); name != "" {
				names = append(names, name)
			}
		}
	}
	return names
}
