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
	// kubernetesDir holds the control-plane files of a host.
	kubernetesDir = "/etc/kubernetes"

	// queryTimeout limits the request to each etcd server.
	queryTimeout = 2 * time.Second
)

// CheckKeptFiles returns an error if a backup of one etcd cluster would include the files of a control plane that uses a
// different etcd cluster. Restoring that backup would install the keys of the wrong cluster. The check compares cluster
// ids, because etcd may run on other hosts.
//
// fileNames lists this host's files that the backup is to include. clusterID and endpoints identify the etcd cluster that is
// backed up. The endpoints are compared with the etcd servers of this host's kube-apiserver only if none of those servers
// responds.
func CheckKeptFiles(ctx context.Context, fileNames []string, clusterID uint64, endpoints []string) error {
	if slices.ContainsFunc(fileNames, installer.IsWord) {
		setup := etcdflags.OfHost("/")
		if own := setup.Owner().Cluster; setup.IsManaged() && own != 0 && own != clusterID {
			return fail.WithHint(fail.Usagef("this host's files belong to etcd cluster %x, but the backup is from cluster %x",
				own, clusterID), keptHint)
		}
	}

	if !slices.ContainsFunc(fileNames, func(name string) bool { return name == kubeadm.Word || strings.HasPrefix(name, kubernetesDir+"/") }) {
		return nil
	}

	root := os.DirFS("/")
	f, err := etcdservers.Read(root, staticpod.Find(root, "kube-apiserver"))
	if err != nil {
		return nil //nolint:nilerr // no control plane that can be compared; kubeadm.Resolve needs the same file
	}
	return CheckUses(ctx, f, clusterID, endpoints)
}

// CheckUses returns an error unless the kube-apiserver that f configures uses the given etcd cluster. See
// [CheckKeptFiles] for the arguments.
func CheckUses(ctx context.Context, f *etcdservers.File, clusterID uint64, endpoints []string) error {
	servers, err := candidateServers(f)
	if err != nil {
		return err
	}

	// The endpoints have just answered, so they are asked first. Another server may be down, and would cost a timeout.
	isEndpoint := func(server string) bool {
		return slices.ContainsFunc(endpoints, func(url string) bool { return apiserver.SameServers([]string{server}, []string{url}) })
	}
	others := slices.DeleteFunc(slices.Clone(servers), isEndpoint)
	known := slices.DeleteFunc(slices.Clone(servers), func(server string) bool { return !isEndpoint(server) })

	dialer := apiserver.NewDialer(f, queryTimeout)
	var queryErrs []error
	for _, server := range slices.Concat(known, others) {
		answer, err := dialer.Ask(ctx, server)
		switch answer.ClusterID {
		case clusterID:
			return nil
		case 0:
			queryErrs = append(queryErrs, err)
			continue
		}

		return fail.WithHint(fail.Usagef(
			"this host's files belong to another cluster: its kube-apiserver uses the etcd cluster %x at %s, but the backup is from cluster %x",
			answer.ClusterID, server, clusterID), keptHint)
	}

	// No server has responded. Compare the local data directory and the URLs instead.
	if apiserver.TopologyOf(f.Servers, nil) == apiserver.Stacked && clusterID != 0 && etcdflags.OfHost("/").Owner().Cluster == clusterID {
		// The apiserver uses the local etcd, whose data belongs to the given cluster. That etcd can be down, for example
		// while a snapshot is being salvaged from its data.
		return nil
	}
	if len(known) > 0 {
		return nil
	}

	return fail.WithHint(fmt.Errorf("cannot check that this host's files belong to the cluster being backed up. "+
		"The check needs the cluster id of the etcd that the local kube-apiserver uses, "+
		"but that etcd could not be queried: %w", errors.Join(queryErrs...)), keptHint)
}

const keptHint = "to include these files, take the backup on a control-plane node of the same cluster"

// candidateServers returns the URLs at which this process should try to reach an apiserver's etcd servers. This process
// may run in a pod, where a loopback URL does not lead to the host. So for each loopback URL, the result also has URLs
// with the host's addresses.
func candidateServers(f *etcdservers.File) ([]string, error) {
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
