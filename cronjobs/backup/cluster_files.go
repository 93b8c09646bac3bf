package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
)

// AddClusterFiles adds the CAs and keys of the given etcd cluster's control plane to named, which is the result of
// [Contents.ReadFiles]. Call it for every encrypted backup. It adds nothing if c.Files has [installer.NoPreset], or if this host
// is not a node of that control plane.
//
// The error says what the result lacks. Nobody has asked for these files, so it must not prevent the backup.
func (c Contents) AddClusterFiles(
	ctx context.Context, named *snapshot.Files, clusterID uint64, endpoints []string,
) (*snapshot.Files, error) {
	if slices.Contains(c.Files, installer.NoPreset) || clusterID == 0 {
		return named, nil
	}

	found, doubt := c.FindClusterFiles(ctx, clusterID, endpoints)
	files, unread := Contents{Files: found, Log: c.Log, Level: c.Level}.readFiles(slog.LevelInfo)
	if named != nil && files != nil {
		// The caller has already reported the named files that are unreadable.
		files, _ = Contents{Files: slices.Concat(c.Files, found), Log: slog.New(slog.DiscardHandler)}.ReadFiles()
		if files == nil {
			unread = errors.New("they are too large together with the other host files")
		}
	}
	if unread != nil && slices.Contains(found, kubeadm.Word) && lacksEncryptionFile() {
		unread = errors.Join(ErrSecretsLost, unread)
	}
	return cmp.Or(files, named), errors.Join(doubt, unread)
}

// ErrSecretsLost means that a backup lacks the keys for encryption at rest, without which its Secrets are lost with the nodes.
var ErrSecretsLost = errors.New("the configuration for encryption at rest cannot be read")

// lacksEncryptionFile reports whether this host's kube-apiserver names a configuration for encryption at rest that this process
// cannot read.
func lacksEncryptionFile() bool {
	f := host.FindAPIServer()
	if f == nil {
		return false
	}

	name := host.EncryptionFile(f)
	return name != "" && len(host.MissingFiles([]string{name})) > 0
}

// FindClusterFiles returns the presets and paths that stand for this host's CAs and keys, except those in c.Files. It returns
// only entries that are known to belong to the given etcd cluster. If it cannot tell for an entry, the error says why.
func (c Contents) FindClusterFiles(ctx context.Context, clusterID uint64, endpoints []string) (found []string, err error) {
	isNamed := func(entry string) bool { return slices.Contains(c.Files, entry) }
	uses := func(f *etcdservers.File) (bool, error) {
		err := controlplane.CheckUses(ctx, f, clusterID, endpoints)
		if errors.Is(err, fail.ErrUsage) { // it uses another cluster
			return false, nil
		}
		return err == nil, err
	}

	// The caller checks a named preset with CheckOwner.
	isNode := isNamed(kubeadm.Word)
	if !isNode {
		isNode, err = kubeadmUses(uses)
	}
	if isNode {
		found = append(found, kubeadm.Word)
	}

	word, installerErr := installerOf(clusterID, isNode)
	if word != "" {
		found = append(found, word)
	}

	var unitErr error
	if f := host.FindAPIServer(); f != nil && f.Form != etcdservers.StaticPod {
		unlisted := slices.DeleteFunc(host.EssentialFiles(f), isNamed)
		if len(unlisted) > 0 {
			isNode, unitErr = uses(f)
		}
		if isNode {
			found = append(found, unlisted...)
		}
	}

	return slices.DeleteFunc(found, isNamed), errors.Join(err, installerErr, unitErr)
}

// kubeadmUses reports the result of uses for this host's static pod of kube-apiserver, or false if the host lacks that pod.
func kubeadmUses(uses func(*etcdservers.File) (bool, error)) (bool, error) {
	name := staticpod.Find(host.Root, "kube-apiserver")
	if !host.HasContent(name) {
		return false, nil
	}

	f, err := etcdservers.Read(host.Root, name)
	if err != nil {
		return false, fmt.Errorf("find the files of kube-apiserver: %w", err)
	}
	return uses(f)
}

// installerOf returns the preset of this host's installer, such as "k3s", if its files belong to the given etcd cluster.
// isNode is true if this host's kube-apiserver uses that cluster.
func installerOf(clusterID uint64, isNode bool) (string, error) {
	own := etcdflags.OfHost("/")
	i := own.Installer
	if i == nil || !installer.IsWord(i.Word()) {
		return "", nil
	}

	switch owner := own.Owner().Cluster; {
	case owner == clusterID:
		return i.Word(), nil
	case owner != 0:
		return "", nil
	case isNode && i.CAKey != "" && host.HasContent(i.CAKey): // a pod sees the CA of an external etcd, but not its unit
		return i.Word(), nil
	}

	if _, err := os.ReadDir(own.DataDir()); errors.Is(err, fs.ErrPermission) {
		return "", fmt.Errorf("find the files of %s: %w", i.Name, err)
	}
	return "", nil
}
