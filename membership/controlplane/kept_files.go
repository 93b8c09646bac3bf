package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

const (
	ownFiles = "/etc/kubernetes" // of the control plane of a host

	askTimeout = 2 * time.Second // for each etcd server
)

// CheckKeptFiles returns an error if the files to keep in a backup of an etcd are those of this host's control plane, and that uses another
// etcd. A restore would bring the keys of the wrong cluster. The etcd can run on other hosts, so its own id decides.
//
// clusterID is the id of the etcd in the backup. endpoints are its client URLs, which decide while no server of the kube-apiserver answers.
func CheckKeptFiles(ctx context.Context, names []string, clusterID uint64, endpoints []string) error {
	if slices.ContainsFunc(names, installer.IsWord) {
		setup := etcdflags.OfHost("/")
		if own := setup.Owner().Cluster; setup.IsManaged() && own != 0 && own != clusterID {
			return fail.WithHint(fail.Usagef("this host's files belong to etcd cluster %x, but the backup is from cluster "+
				"%x", own, clusterID), keptHint)
		}
	}
	if !slices.ContainsFunc(names, func(name string) bool { return name == kubeadm.Word || strings.HasPrefix(name, ownFiles+"/") }) {
		return nil
	}
	root := os.DirFS("/")
	f, err := etcdservers.Read(root, staticpod.Find(root, "kube-apiserver"))
	if err != nil {
		return nil //nolint:nilerr // no control plane that can be compared; kubeadm.Resolve needs the same file
	}
	return CheckUses(ctx, f, clusterID, endpoints)
}

// CheckUses is [CheckKeptFiles] for the files of one kube-apiserver.
func CheckUses(ctx context.Context, f *etcdservers.File, clusterID uint64, endpoints []string) error {
	servers, err := reachable(f)
	if err != nil {
		return err
	}
	dialer := apiserver.NewDialer(f, askTimeout)
	var silent []error
	for _, server := range servers {
		answer, err := dialer.Ask(ctx, server)
		switch answer.ClusterID {
		case clusterID:
			return nil
		case 0:
			silent = append(silent, err)
			continue
		}
		return fail.WithHint(fail.Usagef("this host's files belong to another cluster: its kube-apiserver uses the etcd cluster "+
			"%x at %s, but the backup is from cluster %x",
			answer.ClusterID, server, clusterID), keptHint)
	}
	if apiserver.TopologyOf(f.Servers, nil) == apiserver.Stacked && clusterID != 0 && etcdflags.OfHost("/").Owner().Cluster == clusterID {
		return nil // as in a salvage of this host's data
	}
	for _, endpoint := range endpoints {
		if slices.ContainsFunc(servers, func(server string) bool { return apiserver.SameServers([]string{server}, []string{endpoint}) }) {
			return nil
		}
	}
	return fail.WithHint(fmt.Errorf("cannot check that this host's files belong to the cluster being backed up. "+
		"The check needs the cluster id of the etcd that the local kube-apiserver uses, "+
		"but that etcd could not be queried: %w", errors.Join(silent...)), keptHint)
}

const keptHint = "to include these files, take the backup on a control-plane node of the same cluster"

// reachable returns the etcd servers of an apiserver. A loopback address is followed by those of the host, because a pod has its own loopback.
func reachable(f *etcdservers.File) ([]string, error) {
	announced, err := apiserver.Announced(f, apiserver.NewHost())
	if err != nil {
		return nil, err
	}
	var all []string
	for _, server := range f.Servers {
		all = append(all, server)
		u, err := url.Parse(server)
		if err != nil || apiserver.TopologyOf([]string{server}, nil) != apiserver.Stacked {
			continue
		}
		for _, address := range announced {
			all = append(all, u.Scheme+"://"+net.JoinHostPort(address, u.Port()))
		}
	}
	return all, nil
}
