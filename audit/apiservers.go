package audit

import (
	"cmp"
	"context"
	"log/slog"
	"net"
)

// APIServer is an apiserver of a control plane.
type APIServer struct {
	Node    string // "" if unknown
	Address string // HOST:PORT, or "" if unknown
}

// APIServers returns the apiservers of a control plane. It includes an entry for each control-plane node whose
// apiserver is not serving at the moment. kubeconfig has the same meaning as in [Options].
func APIServers(ctx context.Context, kubeconfig string) ([]APIServer, error) {
	o := &observation{missing: make(map[part]string)}
	if err := o.observeKubernetes(ctx, Options{Kubeconfig: kubeconfig, Log: slog.New(slog.DiscardHandler)}); err != nil {
		return nil, err
	}

	var all []APIServer
	for _, s := range o.servers {
		all = append(all, APIServer{Node: s.node, Address: s.address})
	}

	for _, n := range o.controlPlane() {
		// Add an entry for a node that has no listed apiserver. Add none if some listed apiserver has an unknown node,
		// because that apiserver may be the one on this node.
		if !o.hasServer(n.name) && !o.hasServer("") {
			all = append(all, APIServer{Node: n.name, Address: o.advertisedAddress(n.name)})
		}
	}

	return all, nil
}

// advertisedAddress returns the HOST:PORT on the command line of a node's apiserver, or "" if it is unknown.
func (o *observation) advertisedAddress(node string) string {
	for _, c := range o.components {
		if host, ok := c.flag("advertise-address"); ok && c.name == apiserverName && c.node == node {
			port, _ := c.flag("secure-port")
			return net.JoinHostPort(host, cmp.Or(port, defaultPort))
		}
	}
	return ""
}
