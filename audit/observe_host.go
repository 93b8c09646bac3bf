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
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
)

const (
	// kubeadmConfig is the kubeconfig that kubeadm writes for administrators, on control-plane nodes.
	kubeadmConfig = "/etc/kubernetes/admin.conf"

	// yourKubectl is the client whose kubeconfig the audit uses itself.
	yourKubectl = "your kubectl"
)

// observeHost looks at the processes of this host: components that systemd runs, the files with their settings, and the
// kubeconfigs that they use.
func (o *observation) observeHost(ctx context.Context, options Options) {
	files := &files{ctx, options.Log}
	processes := files.processes()
	if processes == nil { // not Linux
		return
	}
	o.here = o.thisHost()
	o.readProcesses(files, processes)
	o.readStarts(files)
	o.schedules = append(o.schedules, files.schedules("/", o.here.name)...)
	ours := slices.ContainsFunc(o.clients, func(c client) bool { return c.name == yourKubectl && files.same(c.file, kubeadmConfig) })
	if !ours && o.belongs() {
		o.clients = append(o.clients, files.clients("kubectl", kubeadmConfig, kubeadmConfig, o.here.name)...)
	}
}

// belongs reports whether this host is a node or has an apiserver, as far as nodes are known. Another host may run the
// control plane of another cluster, as a laptop does with kind.
func (o *observation) belongs() bool {
	return len(o.nodes) == 0 || slices.ContainsFunc(o.nodes, func(n node) bool { return n.name == o.here.name }) ||
		slices.ContainsFunc(o.servers, func(s server) bool { return s.place() == o.here.name })
}

// readProcesses adds the components of this host, the kubeconfigs that they use, and the virtual IPs that it can take over.
func (o *observation) readProcesses(files *files, processes []process) {
	for i := range o.servers {
		s := &o.servers[i]
		address, _, _ := net.SplitHostPort(s.address)
		if s.node == "" && slices.Contains(o.here.addresses, address) && !isExternalAddress(address, processes) { // no node lists it
			s.node = o.here.name
		}
	}
	here, belongs := o.here.name, o.belongs()
	for _, p := range processes {
		name := path.Base(p.args[0])
		if name == "keepalived" {
			o.addVirtual(here, files.virtualIPs(p)...)
		}
		if !belongs && name != etcdName { // for etcd, see dropStrangers
			continue
		}
		if !isComponent(name) && name != kubeletName && name != proxyName {
			continue
		}
		own := component{name: name, node: here, state: Up, args: p.args[1:]}
		if name == etcdName && p.environment != nil {
			own.config = newEnvironmentFlags(p.environment)
		}
		own.readSettings(files, p.root)
		if isComponent(name) {
			o.addComponent(own)
		}
		published := func(c client) bool { return c.name == name && c.node == "" } // all nodes have the kubeconfig of the ConfigMap
		if file := own.kubeconfig(); file != "" && !slices.ContainsFunc(o.clients, published) {
			o.clients = append(o.clients, files.clients(name, p.root+file, file, here)...)
		}
	}
}

// readStarts reads the manifest or the unit of etcd. Its process can have older settings.
func (o *observation) readStarts(files *files) {
	setup, err := within(files, func() (*etcdflags.Setup, error) { return etcdflags.OfHost("/"), nil })
	if err == nil && o.belongs() {
		o.installer = setup.Installer
	}
	if err == nil && setup.Path != "" && setup.Unknown == nil {
		o.starts = append([]string{"--name=default"}, setup.Flags...)
	}
}

// addComponent adds a process, or the settings in its files to the Pod that has it.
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
	known.encryption, known.credentials, known.authorities = own.encryption, own.credentials, own.authorities
}

// dropStrangers removes the etcd and the schedules of a host that neither belongs to the cluster nor has a member of its etcd: a laptop may
// run one at the default endpoint. The members are known only when all sources have answered.
func (o *observation) dropStrangers() {
	if o.etcd != nil && !o.belongs() && !slices.ContainsFunc(o.etcd.Members, remote) {
		o.etcd, o.etcdPorts = nil, nil
		o.missing[etcdMembers] = "etcd's client URLs: pass --endpoints (the etcd on this host does not belong to the cluster)"
	}
	member := o.etcd != nil && slices.ContainsFunc(o.etcd.Members, func(m membership.Member) bool { return o.placeOf(&m) == o.here.name })
	if !member && !o.belongs() {
		o.components = slices.DeleteFunc(o.components, func(c component) bool { return c.node == o.here.name })
		o.schedules = slices.DeleteFunc(o.schedules, func(s schedule) bool { return s.host == o.here.name })
	}
}

// remote reports whether other hosts can reach a member of etcd.
func remote(m membership.Member) bool {
	return slices.ContainsFunc(etcdclient.Hosts(slices.Concat(m.PeerURLs, m.ClientURLs)...), func(host string) bool { return !etcdclient.IsLoopback(host) })
}

// readSettings reads the files that contain settings of a component. root is the directory that it sees as /.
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

// files reads files of this host. A file on a mount whose server is gone costs fileTimeout, and not the whole audit.
type files struct {
	ctx context.Context
	log *slog.Logger
}

const (
	fileTimeout = 2 * time.Second

	// maxFile is more than a configuration file has.
	maxFile = 4 << 20
)

func within[T any](f *files, do func() (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(f.ctx, fileTimeout)
	defer cancel()
	return timer.Within(ctx, f.log, 0, do)
}

// read reads a regular file. Any process can be called kubelet and name a device, and opening one may already do harm.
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
		data, err := io.ReadAll(io.LimitReader(file, maxFile+1))
		if err == nil && len(data) > maxFile {
			err = errors.New("the file is too large")
		}
		return data, err
	})
}

// same reports whether two names are those of one file.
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

// clients returns the client of a kubeconfig, if it can be read: most hosts lack some of them. file is its name for people.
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
	args []string // with the name of the program
	root string   // the directory that it sees as /: a container has other files than the host

	environment []string // of etcd; nil: not read, as for another user
}

// processes returns the processes of this host that have a command line.
func (f *files) processes() []process {
	found, err := within(f, func() (found []process, err error) {
		all, err := procfs.AllProcs()
		for _, p := range all {
			if args, err := p.CmdLine(); err == nil && len(args) > 0 { // it may have ended
				seen := process{args: args, root: fmt.Sprintf("/proc/%d/root", p.PID)}
				if path.Base(args[0]) == etcdName { // those of other programs may have any secret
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

// thisHost returns the name of this host, or that of its node, and its addresses.
func (o *observation) thisHost() node {
	host, _ := os.Hostname()
	here := node{name: o.nodeNamed(host)}
	addresses, _ := net.InterfaceAddrs() // the sandbox of a systemd service may refuse them
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok && !n.IP.IsLoopback() {
			here.addresses = append(here.addresses, n.IP.String())
		}
	}
	for _, address := range here.addresses {
		here.name = cmp.Or(here.name, o.nodeAt(address))
	}
	here.name = cmp.Or(here.name, host)
	return here
}

// commonAddress returns the address of a client that is not that of one host, or nil. Only the nodes and the apiservers
// tell these addresses apart.
func (o *observation) commonAddress() *endpoint {
	if len(o.nodes) == 0 {
		return nil
	}
	for _, c := range o.clients {
		host, _, err := net.SplitHostPort(c.server)
		if err == nil && !etcdclient.IsLoopback(host) && o.nodeAt(host) == "" && o.serverAt(host) == "" {
			return &endpoint{address: c.server, source: c.file}
		}
	}
	return nil
}
