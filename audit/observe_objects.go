package audit

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/staticpod"
)

const (
	controlPlaneLabel = "node-role.kubernetes.io/control-plane"
	zoneLabel         = corev1.LabelTopologyZone
	systemNamespace   = "kube-system"
)

// pageSize is the number of objects requested per page of a list. It limits memory use in large clusters.
const pageSize = "500"

func (o *observation) readNodes(ctx context.Context, api *kube) error {
	for next := ""; ; {
		var page corev1.NodeList
		if err := api.read(ctx, &page, "/api/v1/nodes", url.Values{"limit": {pageSize}, "continue": {next}}); err != nil {
			return err
		}

		for i := range page.Items {
			n := newNode(&page.Items[i])
			if n.controlPlane {
				if err := o.readPods(ctx, api, &n); err != nil {
					o.missing[pods] = fmt.Sprintf("the Pods of %s (%v)", n.name, err)
				}
			}
			o.nodes = append(o.nodes, n)
		}

		next = page.Continue
		if next == "" {
			return nil
		}
	}
}

func newNode(n *corev1.Node) node {
	_, controlPlane := n.Labels[controlPlaneLabel]
	out := node{name: n.Name, controlPlane: controlPlane, zone: n.Labels[zoneLabel], kubelet: n.Status.NodeInfo.KubeletVersion}
	for _, a := range n.Status.Addresses {
		out.addresses = append(out.addresses, a.Address)
	}

	for _, t := range n.Spec.Taints {
		transient := strings.HasPrefix(t.Key, "node.kubernetes.io/") // set while a node is cordoned or unhealthy
		repelsPods := t.Effect == corev1.TaintEffectNoSchedule || t.Effect == corev1.TaintEffectNoExecute
		if repelsPods && !transient {
			out.tainted = true
		}
	}

	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady {
			out.ready = c.Status == corev1.ConditionTrue
			out.reason = c.Message
		}
	}

	return out
}

// readPods reads the Pods of a control-plane node. It records the control-plane components and the user workloads among them.
func (o *observation) readPods(ctx context.Context, api *kube, n *node) error {
	var list corev1.PodList
	if err := api.read(ctx, &list, "/api/v1/pods", url.Values{"fieldSelector": {"spec.nodeName=" + n.name}}); err != nil {
		return err
	}

	for _, p := range list.Items {
		if isWorkload(&p) {
			n.workloads = append(n.workloads, p.Namespace+"/"+p.Name)
		}

		for _, c := range p.Spec.Containers {
			if strings.Contains(c.Image, "kube-vip") {
				o.addVirtual(n.name, kubeVIP(&c)...)
			}

			args := slices.Concat(c.Command, c.Args)
			if p.Namespace == systemNamespace && len(args) > 0 && isComponent(path.Base(args[0])) {
				_, version, _ := strings.Cut(path.Base(c.Image), ":")
				version, _, _ = strings.Cut(version, "@")
				own := component{name: path.Base(args[0]), node: n.name, version: version, args: args[1:], mounts: mountsOf(&p, &c)}
				own.state, own.problem = podState(&p)
				if own.name == etcdName {
					own.config = podEnvironment(&c)
				}
				if address, ok := own.flag("advertise-address"); ok { // the Node object may not list this address
					n.addresses = append(n.addresses, address)
				}
				o.components = append(o.components, own)
			}
		}
	}
	return nil
}

// podEnvironment returns the settings in the environment of an etcd container, as flags. It returns nil if some
// settings may come from other objects, such as a ConfigMap.
func podEnvironment(c *corev1.Container) []string {
	var environment []string
	for _, v := range c.Env {
		if v.ValueFrom != nil && strings.HasPrefix(v.Name, "ETCD_") {
			return nil
		}
		environment = append(environment, v.Name+"="+v.Value)
	}

	if len(c.EnvFrom) > 0 {
		return nil
	}
	return newEnvironmentFlags(environment)
}

func isComponent(name string) bool {
	return name == apiserverName || name == etcdName || slices.Contains(electedComponents, name)
}

// podState returns the state of a Pod and, if the Pod is not ready, the reason.
func podState(p *corev1.Pod) (State, string) {
	for _, c := range p.Status.Conditions {
		switch {
		case c.Type != corev1.PodReady:
		case c.Status == corev1.ConditionTrue:
			return Up, ""
		case c.Status == corev1.ConditionFalse:
			for _, s := range p.Status.ContainerStatuses {
				if s.State.Waiting != nil { // for example, in CrashLoopBackOff
					return Down, s.State.Waiting.Reason
				}
			}
			return Down, c.Message
		}
	}
	return Unknown, ""
}

// isWorkload reports whether a Pod is an active user workload. It excludes Pods that are meant to run on control-plane
// nodes: static Pods, DaemonSet Pods, system Pods, and Pods that tolerate the control-plane taint.
func isWorkload(p *corev1.Pod) bool {
	for _, t := range p.Spec.Tolerations {
		if t.Key == controlPlaneLabel || t.Key == "" && t.Operator == corev1.TolerationOpExists {
			return false
		}
	}

	owned := slices.ContainsFunc(p.OwnerReferences, func(r metav1.OwnerReference) bool { return r.Kind == "DaemonSet" || r.Kind == "Node" })
	isSystem := p.Namespace == systemNamespace || strings.HasPrefix(p.Spec.PriorityClassName, "system-")
	hasEnded := p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
	return !owned && !isSystem && !hasEnded
}

// readServers reads the addresses that the apiservers publish in the Service default/kubernetes. It reads only the
// EndpointSlice named kubernetes, because the apiservers write no other slice.
func (o *observation) readServers(ctx context.Context, api *kube) error {
	var written discoveryv1.EndpointSlice
	if err := api.read(ctx, &written, "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes", nil); err != nil {
		return err
	}

	for _, p := range written.Ports {
		for _, e := range written.Endpoints {
			for _, address := range e.Addresses {
				if p.Port != nil {
					o.servers = append(o.servers, server{address: net.JoinHostPort(address, strconv.Itoa(int(*p.Port))), node: o.nodeAt(address)})
				}
			}
		}
	}

	return nil
}

// readLeases reads the leases of the controller manager and the scheduler. It skips a lease that cannot be read.
func (o *observation) readLeases(ctx context.Context, api *kube) {
	for _, name := range electedComponents {
		var l coordinationv1.Lease
		namespace, object, _ := strings.Cut(o.leaseName(name), "/")
		if err := api.read(ctx, &l, "/apis/coordination.k8s.io/v1/namespaces/"+namespace+"/leases/"+object, nil); err != nil {
			continue
		}

		seen := lease{component: name, created: l.CreationTimestamp.Time}
		if l.Spec.HolderIdentity != nil {
			if host, _, _ := strings.Cut(*l.Spec.HolderIdentity, "_"); host != "" { // the identity has the form HOST_RANDOM
				seen.holder = cmp.Or(o.nodeNamed(host), host)
			}
		}
		if l.Spec.RenewTime != nil {
			seen.renewed = l.Spec.RenewTime.Time
			if !api.at.IsZero() { // convert from the apiserver's clock to this host's clock
				seen.renewed = seen.renewed.Add(o.at.Sub(api.at))
			}
		}
		if l.Spec.LeaseDurationSeconds != nil {
			seen.duration = time.Duration(*l.Spec.LeaseDurationSeconds) * time.Second
		}
		if l.Spec.LeaseTransitions != nil {
			seen.changes = int(*l.Spec.LeaseTransitions)
		}

		o.leases = append(o.leases, seen)
	}
}

// readConfigMaps reads the shared API address from kubeadm's configuration, and the kubeconfigs that the cluster
// publishes in ConfigMaps.
func (o *observation) readConfigMaps(ctx context.Context, api *kube) {
	text := api.configMap(ctx, systemNamespace, "kubeadm-config", "ClusterConfiguration")
	if address, err := kubeadm.Endpoint(text, defaultPort); err == nil && address != "" {
		o.endpoint = &endpoint{address: address, source: "kubeadm's configuration"}
	}

	for _, published := range []struct{ namespace, name, key, client string }{
		{"kube-public", "cluster-info", "kubeconfig", "kubeadm join"},
		{systemNamespace, "kube-proxy", "kubeconfig.conf", "kube-proxy"},
	} {
		text := api.configMap(ctx, published.namespace, published.name, published.key)
		if config, err := clientcmd.Load([]byte(text)); err == nil {
			file := fmt.Sprintf("ConfigMap %s/%s", published.namespace, published.name)
			o.clients = append(o.clients, clientsOf(config, published.client, file, "")...)
		}
	}
}

// defaultPort is the default port of an apiserver set up by kubeadm.
const defaultPort = "6443"

// configMap returns a value of a ConfigMap, or "" if it cannot be read.
func (k *kube) configMap(ctx context.Context, namespace, name, key string) string {
	var m corev1.ConfigMap
	if err := k.read(ctx, &m, "/api/v1/namespaces/"+namespace+"/configmaps/"+name, nil); err != nil {
		return ""
	}
	return m.Data[key]
}

// clientsOf returns a client for the cluster in a kubeconfig's current context, or nil. If there is no context, as in
// the cluster-info ConfigMap, it uses the cluster with the empty name.
func clientsOf(config *clientcmdapi.Config, name, file, node string) []client {
	key := ""
	if current := config.Contexts[config.CurrentContext]; current != nil {
		key = current.Cluster
	}

	cluster := config.Clusters[key]
	if cluster == nil {
		return nil
	}
	return []client{{name: name, file: file, node: node, server: serverOf(cluster.Server)}}
}

// mountsOf returns the paths of the host that a container mounts.
func mountsOf(p *corev1.Pod, c *corev1.Container) staticpod.Mounts {
	mounts := make(staticpod.Mounts)
	for _, m := range c.VolumeMounts {
		for _, v := range p.Spec.Volumes {
			if v.Name == m.Name && v.HostPath != nil {
				mounts[path.Clean(m.MountPath)] = path.Join(v.HostPath.Path, m.SubPath)
			}
		}
	}
	return mounts
}
