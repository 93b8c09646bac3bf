package rollout

import (
	"context"
	"net"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

func withoutLoopback(urls []string) []string {
	return slices.DeleteFunc(slices.Clone(urls), etcdclient.OnLoopback)
}

// checkNotLocal returns an error if the new host h could not reach a member that has only loopback URLs. The hint lists
// the commands that give the member a routable address.
func (r *Rollout) checkNotLocal(h *machine) error {
	for _, m := range r.seen.Listed() {
		hasPeers := len(withoutLoopback(m.PeerURLs)) > 0
		hasClients := len(withoutLoopback(m.ClientURLs)) > 0
		if isRoutable := hasPeers && hasClients; isRoutable || len(m.ClientURLs) == 0 || m.Status == nil {
			continue
		}

		// Find a routable address to suggest for the member. If the member has only loopback URLs, this process must be
		// running on the member's host. In that case, suggest the source address with which this process reaches the new
		// host h.
		known := withoutLoopback(slices.Concat(m.PeerURLs, m.ClientURLs))
		for _, address := range h.Addresses {
			if len(known) == 0 && net.ParseIP(address).IsGlobalUnicast() {
				known, _ = host.PeerURLLike("http://" + net.JoinHostPort(address, "2380"))
			}
		}
		address := addressOf(append(known, "http://ADDRESS:2380"))
		peer := networkURL(m.PeerURLs[0], address, "2380")
		client := networkURL(m.ClientURLs[0], address, "2379")

		var lines []advice.Hint
		var settings []string
		if !hasPeers {
			lines = append(lines, advice.Update(m.Name, peer).Hint())
			settings = append(settings, "listen-peer-urls="+peer, "initial-advertise-peer-urls="+peer, "initial-cluster="+m.Name+"="+peer)
		}
		if !hasClients {
			listening := append(socketsOf(m.ClientURLs, m.Status.Flags), client, provision.URLAt(client, "127.0.0.1"))
			settings = append(settings, "listen-client-urls="+strings.Join(listening, ","), "advertise-client-urls="+client)
		}

		risk := "without TLS, every host of that network can then read and write etcd"
		if strings.HasPrefix(client, "https:") {
			risk = "its certificates must be valid for " + address
		}
		lines = append(lines, installer.Set(m.Name, settings...).Hint())
		return fail.WithHint(fail.Unsafef("%s has only an address of its own host, so %s could not reach it", m.Label(), h),
			"give it a real address, and repeat the command; %s:\n%s", risk, advice.Lines(lines...))
	}
	return nil
}

// networkURL returns a member's URL at another address. In place of a Unix socket, it returns an HTTP URL with the given port.
func networkURL(url, address, port string) string {
	socket, _ := etcdclient.ParseEndpoint(url) // an invalid URL is not a socket
	if !socket.IsSocket() {
		return provision.URLAt(url, address)
	}

	e := etcdclient.Endpoint{Scheme: "http", Address: net.JoinHostPort(address, port)}
	if socket.RequiresTLS() {
		e.Scheme = "https"
	}
	return e.String()
}

// socketsOf returns the Unix sockets at which a member serves clients. They must stay, because the clients on its host use them.
func socketsOf(advertised, flags []string) []string {
	urls := etcdflags.Values(flags, "listen-client-urls")
	if len(urls) == 0 {
		urls = slices.Clone(advertised)
	}
	return slices.DeleteFunc(urls, func(url string) bool { return !etcdclient.IsSocket(url) })
}

// checkPorts has each host connect to the ports that it will need. This detects a blocking firewall before a learner is added.
func (r *Rollout) checkPorts(ctx context.Context, _ *Work) error {
	var voters, peers, clients [][]string
	isNeeded := func(id quorum.ID) bool { return !r.leaves(id) || id == r.seen.Leader }
	for _, m := range r.seen.Listed() {
		if m.Status != nil && isNeeded(m.ID) {
			voters = append(voters, withoutLoopback(m.PeerURLs))
		}
	}

	for _, a := range r.journal.Arrivals {
		if a.isPending {
			peers = append(peers, a.PeerURLs)
			clients = append(clients, withoutLoopback(etcdflags.Values(a.member.Flags, "advertise-client-urls")))
		}
	}

	for _, h := range r.hosts {
		var ports provision.Ports
		a := r.arrivalAt(h)
		owner := h.Etcd.Owner
		if a != nil && a.isPending {
			ports.Open = voters
		}
		if a != nil || owner.Cluster == r.seen.ClusterID && isNeeded(quorum.ID(owner.Member)) {
			ports.New = peers
		}
		if h == r.local || slices.Contains(r.apiservers, h) && !h.isStackedNode() {
			ports.New = slices.Concat(ports.New, clients)
		}
		if len(ports.New) == 0 {
			continue
		}

		if _, err := provision.Connect.On(ctx, h, ports); err != nil {
			return err
		}
	}
	return nil
}

// sharedHosts returns the names and addresses that several members advertise to clients, such as a load balancer's name.
func (r *Rollout) sharedHosts() (shared []string) {
	var seen []string
	for _, m := range r.seen.Listed() {
		own := etcdclient.Hosts(m.ClientURLs...)
		for _, name := range own {
			if slices.Contains(seen, name) {
				shared = append(shared, name)
			}
		}
		seen = append(seen, own...)
	}
	return shared
}
