// Package kubeadm knows the files that kubeadm leaves on a control-plane host.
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

// Word stands for [Files] in a list of files to keep in backups.
const Word = "kubeadm"

// Resolve replaces [Word] in a list by the files of this host for which it stands. Each file is returned once. omitted is that
// of [Files]. With an error, it still returns the files that were found.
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

// Patches is the usual directory of kubeadm's patches. kubeadm does not record which one it was given.
const Patches = dir + "/patches"

// shared are the files that kubeadm's documentation copies from the first host of a control plane to the others. All other
// certificates are made with them.
var shared = []string{"ca.crt", "ca.key", "sa.pub", "sa.key", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key"}

// webhooks are flags that name the kubeconfigs of webhooks. These may be missing, as in pods that mount only the directories of the
// other files.
var webhooks = []string{"authentication-token-webhook-config-file", "authorization-webhook-config-file", "audit-webhook-config-file"}

// Files returns the files without which a control plane of kubeadm cannot come back from a backup of etcd: its CAs, the keys
// of service accounts, and the configurations that its kube-apiserver reads. root is "/", or where that is mounted; the
// names are below it. Missing files are allowed, such as ca.key with an external CA. But a file that
// kube-apiserver reads, or to which a link leads, is an error if it is missing, as in a container that does not mount it.
// The other files are returned with that error.
//
// The [Patches], and other files that static pods read and that kubeadm cannot make again, are found by a [search]. omitted lists
// the skipped files, each with the reason.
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
	var names []string
	for _, at := range slices.Compact(slices.Sorted(slices.Values(dirs))) {
		for _, name := range shared {
			names = append(names, path.Join(at, name))
		}
	}
	for _, name := range slices.Sorted(slices.Values(slices.Concat(named, namedIn(p, webhooks)))) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	files, err = existing(root, names, named)
	s := newSearch(root, certificates)
	err = errors.Join(err, s.pods())
	s.patches()
	for _, name := range slices.Sorted(slices.Values(s.Found)) {
		if !slices.Contains(names, name) {
			files = append(files, filepath.Join(root, name))
		}
	}
	return files, s.Omitted, err
}

// signingKeyDirs returns the directories of sa.key among some files. After a rotation, they can have other [shared] files, too.
func signingKeyDirs(files []string) (dirs []string) {
	for _, name := range files {
		if path.Base(name) == "sa.key" {
			dirs = append(dirs, path.Dir(name))
		}
	}
	return dirs
}

// existing returns the existing files below root. named has the files that kube-apiserver reads.
func existing(root string, names, named []string) ([]string, error) {
	var there []string
	var failed []error
	for _, name := range names {
		file := filepath.Join(root, name)
		_, err := os.Stat(file)
		switch _, noLink := os.Lstat(file); {
		case err == nil:
			there = append(there, file)
		case !errors.Is(err, fs.ErrNotExist):
			failed = append(failed, err)
		case slices.Contains(named, name):
			failed = append(failed, fmt.Errorf("kube-apiserver needs a file that is missing on this host: %w", err))
		case noLink == nil:
			failed = append(failed, fmt.Errorf("a kubeadm file is a symlink whose target is missing: %w", err))
		}
	}
	return there, errors.Join(failed...)
}
