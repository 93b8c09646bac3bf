// Package kubeadm locates the files that kubeadm creates on a control-plane host, and builds kubeadm commands.
package kubeadm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/filesearch"
	"github.com/etcdha/etcdha/internal/node/staticpod"
)

// Word is the keyword that stands for the result of [Files] in a list of files to back up.
const Word = "kubeadm"

// Resolve expands the keyword [Word] in list to this host's kubeadm files, and removes duplicates. omitted lists the
// files that [Files] skipped. On error, Resolve still returns the files that it found.
func Resolve(list []string) (names, omitted []string, err error) {
	for _, name := range list {
		found := []string{name}
		if name == Word {
			found, omitted, err = Files("/")
		}
		for _, name := range found {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}

	if err != nil {
		err = fmt.Errorf("files of kubeadm: %w", err)
	}
	return names, omitted, err
}

const dir = "/etc/kubernetes"

// Patches is the usual directory of kubeadm's patches. kubeadm does not record which directory was actually used.
const Patches = dir + "/patches"

// sharedFiles are the files that must be copied from the first control-plane host to the other hosts, according to
// kubeadm's documentation. All other certificates can be generated from them.
var sharedFiles = []string{"ca.crt", "ca.key", "sa.pub", "sa.key", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key"}

// webhookFlags are the kube-apiserver flags that name the kubeconfigs of webhooks. A missing kubeconfig is not an error,
// because etcdha may run in a pod where the kubeconfig's directory is not mounted.
var webhookFlags = []string{"authentication-token-webhook-config-file", "authorization-webhook-config-file", "audit-webhook-config-file"}

// Files returns the files that are needed to restore a kubeadm control plane from an etcd backup: the CAs, the service
// account keys, and kube-apiserver's configuration files. It adds the [Patches], and other files that static pods read
// and kubeadm cannot regenerate. omitted lists the skipped files, each with the reason.
//
// root is "/", or the directory where the host's root is mounted. The returned paths start with root.
//
// Some files may be absent, such as ca.key with an external CA. A missing file is an error only if kube-apiserver reads
// it or a symlink points to it. This can happen in a container that does not mount the file. On error, Files still
// returns the other files.
func Files(root string) (files, omitted []string, err error) {
	host := os.DirFS(root)
	p, err := staticpod.Read(host, staticpod.Find(host, "kube-apiserver"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fail.WithHint(fmt.Errorf("this is not a kubeadm control-plane host: %w", err),
			"list the files individually instead of using %s", Word)
	}
	if err != nil {
		return nil, nil, err
	}

	named := namedIn(p, filesearch.EssentialFlags)
	certificates := CertificatesDir(host)
	dirs := append(signingKeyDirs(named), PKI, certificates)
	slices.Sort(dirs)

	var names []string
	for _, at := range slices.Compact(dirs) {
		for _, name := range sharedFiles {
			names = append(names, path.Join(at, name))
		}
	}

	referenced := slices.Concat(named, namedIn(p, webhookFlags))
	slices.Sort(referenced)
	for _, name := range referenced {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	files, err = existingFiles(root, names, named)

	// Add the patches, and the remaining files that static pods read.
	s := newSearch(root, certificates)
	err = errors.Join(err, s.addPods())
	s.addPatches()
	for _, name := range slices.Sorted(slices.Values(s.Found)) {
		if !slices.Contains(names, name) {
			files = append(files, filepath.Join(root, name))
		}
	}

	return files, s.Omitted, err
}

// signingKeyDirs returns the directory of each file that is named sa.key. After a key rotation, such a directory may
// also hold other [sharedFiles].
func signingKeyDirs(files []string) (dirs []string) {
	for _, name := range files {
		if path.Base(name) == "sa.key" {
			dirs = append(dirs, path.Dir(name))
		}
	}
	return dirs
}

// existingFiles returns the files in names that exist, with root prepended. A missing file is an error if it is listed
// in required, or is the target of a symlink.
func existingFiles(root string, names, required []string) ([]string, error) {
	var found []string
	var failed []error
	for _, name := range names {
		file := filepath.Join(root, name)
		_, err := os.Stat(file)
		_, lstatErr := os.Lstat(file)

		switch {
		case err == nil:
			found = append(found, file)
		case !errors.Is(err, fs.ErrNotExist):
			failed = append(failed, err)
		case slices.Contains(required, name):
			failed = append(failed, fmt.Errorf("kube-apiserver needs a file that is missing on this host: %w", err))
		case lstatErr == nil:
			failed = append(failed, fmt.Errorf("a kubeadm file is a symlink whose target is missing: %w", err))
		}
	}

	return found, errors.Join(failed...)
}
