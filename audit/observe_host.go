package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
)

const (
	// kubeadmConfig is the kubeconfig that kubeadm writes for administrators, on control-plane nodes.
	kubeadmConfig = "/etc/kubernetes/admin.conf"

	// yourKubectl is the client name under which findings refer to the audit's own kubeconfig.
	yourKubectl = "your kubectl"
)

// observeHost inspects the processes of this host, including components that systemd runs. It also reads their
// configuration files and kubeconfigs.
func (o *observation) observeHost(ctx context.Context, options Options) {
	files := &files{ctx, options.Log}
	processes := files.processes()
	if processes == nil { // processes can be listed only on Linux
		return
	}

	o.thisHost = o.identifyHost()
	o.readProcesses(files, processes)
	o.readEtcdSetup(files)
	o.schedules = append(o.schedules, files.schedules("/", o.thisHost.name)...)

	alreadyRead := slices.ContainsFunc(o.clients, func(c client) bool { return c.name == yourKubectl && files.same(c.file, kubeadmConfig) })
	if !alreadyRead && o.hostInCluster() {
		o.clients = append(o.clients, files.clients("kubectl", kubeadmConfig, kubeadmConfig, o.thisHost.name)...)
	}
}

// hostInCluster reports whether this host is a node of the audited cluster or runs one of its apiservers. It assumes so
// if no nodes are known.
//
// A host outside the cluster may run an unrelated control plane, such as a kind cluster on a laptop.
func (o *observation) hostInCluster() bool {
	return len(o.nodes) == 0 || slices.ContainsFunc(o.nodes, func(n node) bool { return n.name == o.thisHost.name }) ||
		slices.ContainsFunc(o.servers, func(s server) bool { return s.host() == o.thisHost.name })
}

// readProcesses records the components that run on this host, their kubeconfigs, and the virtual IPs that this host can
// take over.
func (o *observation) readProcesses(files *files, processes []process) {
	// An apiserver may have an address that no Node object lists. If that address belongs to this host, record that the
	// apiserver runs here.
	for i := range o.servers {
		s := &o.servers[i]
		address, _, _ := net.SplitHostPort(s.address)
		if s.node == "" && slices.Contains(o.thisHost.addresses, address) && !isExternalAddress(address, processes) {
			s.node = o.thisHost.name
		}
	}

	host := o.thisHost.name
	inCluster := o.hostInCluster()
	for _, p := range processes {
		name := path.Base(p.args[0])
		if name == "keepalived" {
			o.addVirtual(host, files.virtualIPs(p)...)
		}

		// If this host is outside the audited cluster, record only its etcd. If that etcd turns out to belong to another
		// cluster, dropUnrelated removes it later.
		if !inCluster && name != etcdName {
			continue
		}
		if !isComponent(name) && name != kubeletName && name != proxyName {
			continue
		}

		own := component{name: name, node: host, state: Up, args: p.args[1:]}
		if name == etcdName && p.environment != nil {
			own.config = newEnvironmentFlags(p.environment)
		}
		own.readSettings(files, p.root)
		if isComponent(name) {
			o.addComponent(own)
		}

		// If this program's kubeconfig was already read from a ConfigMap, skip the local copy. A kubeconfig from a
		// ConfigMap is the same on all nodes.
		published := func(c client) bool { return c.name == name && c.node == "" }
		if file := own.kubeconfig(); file != "" && !slices.ContainsFunc(o.clients, published) {
			o.clients = append(o.clients, files.clients(name, p.root+file, file, host)...)
		}
	}
}

// readEtcdSetup records the installer of this host, and the flags in etcd's manifest or systemd unit. The running
// process may still have older flags.
func (o *observation) readEtcdSetup(files *files) {
	setup, err := within(files, func() (*etcdflags.Setup, error) { return etcdflags.OfHost("/"), nil })
	if err == nil && o.hostInCluster() {
		o.installer = setup.Installer
	}
	if err == nil && setup.Path != "" && setup.Unknown == nil {
		o.etcdStartFlags = append([]string{"--name=default"}, setup.Flags...)
	}
}

// addComponent records a local process as a component. If the component is already known from its Pod, it adds the
// settings that were read from local files.
func (o *observation) addComponent(own component) {
	known := o.componentOn(own.node, own.name)
	switch {
	case known == nil:
		o.components = append(o.components, own)
		return
	case own.config != nil:
		known.config = own.config
	}

	if known.state == Unknown {
		known.state = own.state
	}
	known.encryption = own.encryption
	known.credentials = own.credentials
	known.authorities = own.authorities
}

// dropUnrelated discards this host's etcd and backup schedules if the host is unrelated to the audited cluster. For
// example, a laptop may run its own etcd at the default endpoint.
//
// It needs the etcd members, so it must be called after all sources have responded.
func (o *observation) dropUnrelated() {
	if o.etcd != nil && !o.hostInCluster() && !slices.ContainsFunc(o.etcd.Members, hasRemoteURL) {
		o.etcd = nil
		o.etcdPorts = nil
		o.missing[etcdMembers] = "etcd's client URLs: pass --endpoints (the etcd on this host does not belong to the cluster)"
	}

	member := o.etcd != nil && slices.ContainsFunc(o.etcd.Members, func(m membership.Member) bool { return o.hostOf(&m) == o.thisHost.name })
	if !member && !o.hostInCluster() {
		o.components = slices.DeleteFunc(o.components, func(c component) bool { return c.node == o.thisHost.name })
		o.schedules = slices.DeleteFunc(o.schedules, func(s schedule) bool { return s.host == o.thisHost.name })
	}
}

// hasRemoteURL reports whether a member advertises a non-loopback URL.
func hasRemoteURL(m membership.Member) bool {
	hosts := etcdclient.Hosts(slices.Concat(m.PeerURLs, m.ClientURLs)...)
	return slices.ContainsFunc(hosts, func(host string) bool { return !ipaddress.IsLoopback(host) })
}

// readSettings reads the configuration files and certificates of a component. root is the directory that the component sees as /.
func (c *component) readSettings(f *files, root string) {
	if file, ok := c.flag("config"); ok {
		if data, err := f.read(root + file); err == nil {
			c.config = newFileFlags(data)
		}
	}

	for _, flag := range credentialFlags {
		if file, ok := c.flag(flag); ok && c.name == apiserverName {
			if own, ok := f.credential(root, file); ok {
				c.credentials = append(c.credentials, own)
			}
		}
	}

	if file, ok := c.flag("encryption-provider-config"); ok {
		if data, err := f.read(root + file); err == nil {
			c.encryption = newEncryption(data)
		}
	}

	c.authorities = c.readAuthorities(f, root)
}

// files reads files on this host. Each operation is limited to fileTimeout, so that a dead network mount cannot block
// the whole audit.
type files struct {
	ctx context.Context
	log *slog.Logger
}

const (
	fileTimeout = 2 * time.Second

	// maxFileSize is the size limit for a configuration file, in bytes. Real files are smaller.
	maxFileSize = 4 << 20
)

// within runs a file operation, and abandons it after fileTimeout.
func within[T any](f *files, do func() (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(f.ctx, fileTimeout)
	defer cancel()
	return timer.Within(ctx, f.log, 0, do)
}

// read returns the contents of a regular file. It refuses other file types, because any process can call itself kubelet
// and name a device in its flags. Merely opening a device can do harm.
func (f *files) read(name string) ([]byte, error) {
	return within(f, func() ([]byte, error) {
		info, err := os.Stat(name)
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() {
			return nil, errors.New("not a regular file")
		}

		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer file.Close()

		data, err := io.ReadAll(io.LimitReader(file, maxFileSize+1))
		if err == nil && len(data) > maxFileSize {
			err = errors.New("the file is too large")
		}
		return data, err
	})
}

// same reports whether two paths refer to the same file.
func (f *files) same(a, b string) bool {
	same, err := within(f, func() (bool, error) {
		one, err := os.Stat(a)
		if err != nil {
			return false, err
		}
		other, err := os.Stat(b)
		return err == nil && os.SameFile(one, other), err
	})
	return err == nil && same
}

// clients returns the client described by the kubeconfig at path. file is the name to show in messages. An unreadable
// kubeconfig is not an error, because most hosts lack some kubeconfigs.
func (f *files) clients(name, path, file, node string) []client {
	data, err := f.read(path)
	if err != nil {
		return nil
	}
	config, err := clientcmd.Load(data)
	if err != nil {
		return nil
	}

	found := clientsOf(config, name, file, node)
	for i := range found {
		found[i].credential, _ = f.credentialIn(config, strings.TrimSuffix(path, file), file)
	}
	return found
}

type process struct {
	args []string // the command line, including the program name
	root string   // the directory that the process sees as /, which differs in a container

	// environment is read only for etcd. It is nil if it cannot be read, for example because another user owns the process.
	environment []string
}

// processes returns the processes of this host that have a command line.
func (f *files) processes() []process {
	found, err := within(f, func() (found []process, err error) {
		all, err := procfs.AllProcs()
		for _, p := range all {
			if args, err := p.CmdLine(); err == nil && len(args) > 0 { // the process may have exited
				seen := process{args: args, root: fmt.Sprintf("/proc/%d/root", p.PID)}
				if path.Base(args[0]) == etcdName { // the environment of other programs may contain secrets
					if environment, err := p.Environ(); err == nil {
						seen.environment = environment
					}
				}
				found = append(found, seen)
			}
		}
		return found, err
	})
	if err != nil {
		return nil
	}
	return found
}

// identifyHost returns the name and addresses of this host. If the host is a Kubernetes node, the name is the node's name.
func (o *observation) identifyHost() node {
	host, _ := os.Hostname()
	self := node{name: o.nodeNamed(host)}

	all, _ := ipaddress.All() // fails in the sandbox of the service
	for _, ip := range all {
		if !ip.IsLoopback() {
			self.addresses = append(self.addresses, ip.String())
		}
	}

	for _, address := range self.addresses {
		self.name = cmp.Or(self.name, o.nodeAt(address))
	}
	self.name = cmp.Or(self.name, host)
	return self
}

// findSharedAddress returns the first server address in the clients' kubeconfigs that does not belong to a single host,
// or nil. It also returns nil if the nodes are unknown, because it then cannot tell which addresses belong to hosts.
func (o *observation) findSharedAddress() *endpoint {
	if len(o.nodes) == 0 {
		return nil
	}

	for _, c := range o.clients {
		host, _, err := net.SplitHostPort(c.server)
		isRemote := err == nil && !ipaddress.IsLoopback(host)
		if isRemote && o.nodeAt(host) == "" && o.serverAt(host) == "" {
			return &endpoint{address: c.server, source: c.file}
		}
	}
	return nil
}
