package provision

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership/host"
)

const advertised = "advertise-client-urls"

var (
	// bootstrapSetting matches the settings that bootstrap a cluster.
	bootstrapSetting = regexp.MustCompile(`^(discovery|force-new-cluster)`)

	// mayNameMember matches the settings whose values are paths that may contain a member's name or address.
	mayNameMember = regexp.MustCompile(`-file$|-dir$|^log-outputs$`)
)

// sharedSettings returns the settings that must be equal on all members. The values come from the running process,
// because the files may have changed since it started.
func (m Model) sharedSettings() map[string]string {
	want := make(map[string]string)
	for _, f := range etcdflags.Shared {
		want[f.Name], _ = etcdflags.Value(m.Running, f.Name)
	}
	return want
}

func isSameSetting(name, a, b string) bool {
	for _, f := range etcdflags.Shared {
		if f.Name == name {
			return f.Same(cmp.Or(a, f.Unset), cmp.Or(b, f.Unset))
		}
	}
	return a == b
}

// settings returns the settings that must change in the given setup for the new member. An empty value removes the setting.
func (n Newcomer) settings(ctx context.Context, setup *etcdflags.Setup) (want map[string]string, warnings []string, _ error) {
	want = etcdflags.Map(n.Model.Setup.Flags)
	have := etcdflags.Map(setup.Flags)
	// If the existing member's files could not be copied, there are no copied flags. The new member's files were generated
	// instead, so start from their flags.
	if len(want) == 0 {
		want = maps.Clone(have)
	}
	for name := range have {
		want[name] += "" // add a missing name with an empty value, which removes the setting
	}

	for name, value := range want {
		switch {
		case bootstrapSetting.MatchString(name) && value != "false":
			want[name] = ""
		case mayNameMember.MatchString(name) && (setup.Image == "" || !strings.HasSuffix(name, "-dir")):
			// The directories of a pod are volume mounts, so they are not renamed.
			want[name] = n.ownPath(value)
		}
	}

	// Translate the listen and advertise URLs to the addresses of this host.
	for name, urls := range etcdflags.Each(n.Model.Running) {
		if name != advertised && !strings.HasPrefix(name, "listen-") {
			continue
		}

		own, unmatched := n.ownURLs(ctx, name, strings.Split(urls, ","))
		for _, url := range unmatched {
			isOfHost := n.Model.addressOf(ctx, hostOf([]string{url})) != "" // false for a load balancer or NAT address
			if name == advertised && (isOfHost || n.IsOnlyHeir) {
				return nil, nil, fail.WithHint(fail.Unsafef("clients reach %s at %s, but this host has no address of that kind", n.Model.Name, url),
					"connect the host to that network, or write its unit or manifest yourself")
			}
			warnings = append(warnings, n.Model.Name+" has "+url+" in --"+name+", but "+n.Name+" has no matching address")
		}

		if len(own) == 0 {
			own = []string{URLAt(unmatched[0], hostOf(n.PeerURLs))}
		}
		want[name] = strings.Join(own, ",")
	}

	maps.Copy(want, n.Model.sharedSettings())
	maps.Copy(want, map[string]string{
		"name": n.Name, "initial-advertise-peer-urls": strings.Join(n.PeerURLs, ","), "initial-cluster-state": "existing",
		// List only the new member, so that etcd cannot start before it is given the full member list.
		"initial-cluster": n.Name + "=" + strings.Join(n.PeerURLs, ","+n.Name+"="),
	})

	maps.DeleteFunc(want, func(name, value string) bool { return have[name] == value })
	return want, warnings, nil
}

// renaming returns the mapping from the names of the existing member, whose setup is copied, to the new member's names.
func (n Newcomer) renaming() etcdflags.Renaming {
	hostname, _ := os.Hostname()
	return etcdflags.Renaming{
		From: etcdflags.Names{Address: hostOf(n.Model.PeerURLs), Member: n.Model.Name, Host: n.Model.Hostname},
		To:   etcdflags.Names{Address: hostOf(n.PeerURLs), Member: n.Name, Host: hostname},
	}
}

// URLAt returns rawURL with its host replaced by address. The port is unchanged.
func URLAt(rawURL, address string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		return rawURL
	}
	u.Host = net.JoinHostPort(address, u.Port())
	return u.String()
}

func hostOf(urls []string) string { return append(etcdclient.Hosts(urls...), "")[0] }

func (n Newcomer) ownPath(name string) string { return n.renaming().Path(name) }

// ownURLs translates URLs of the existing member, whose setup is copied, to URLs on this host. The second result lists the URLs
// that have no translation, because this host is not connected to their network.
func (n Newcomer) ownURLs(ctx context.Context, flag string, urls []string) (own, unmatched []string) {
	peer, _ := url.Parse(n.PeerURLs[0]) // the URL was validated during planning
	for _, text := range urls {
		u, err := url.Parse(strings.TrimSpace(text))
		if err != nil || u.Port() == "" { // a Unix socket
			own = append(own, text)
			continue
		}

		name := n.ownHost(ctx, u.Hostname(), flag == advertised)
		port := u.Port()
		if flag == "listen-peer-urls" && len(urls) == 1 {
			port = peer.Port()
		}

		u.Host = net.JoinHostPort(name, port)
		if name == "" {
			unmatched = append(unmatched, text)
		} else if !slices.Contains(own, u.String()) {
			own = append(own, u.String())
		}
	}
	return own, unmatched
}

// ownHost takes a name or address of the existing member whose setup is copied, and returns the equivalent for this host.
// It returns "" if there is no equivalent.
//
// A host name that refers to one machine normally becomes an IP address, because etcd cannot listen on a name. If
// isAdvertised is set, the result is only advertised and not listened on, so it may be a name.
func (n Newcomer) ownHost(ctx context.Context, old string, isAdvertised bool) string {
	peer := hostOf(n.PeerURLs)
	isAny := net.ParseIP(old).IsUnspecified()
	listensAtPeer := net.ParseIP(peer) != nil && !n.IsBehindNAT
	switch isPeerHost := old == hostOf(n.Model.PeerURLs); {
	case isAdvertised && (isAny || isPeerHost), isPeerHost && listensAtPeer:
		return peer
	case isAny, ipaddress.IsLoopback(old), slices.Contains(n.Model.SharedHosts, old):
		return old
	}

	address := n.Model.addressOf(ctx, old)
	peerAddress := n.Model.addressOf(ctx, hostOf(n.Model.PeerURLs))
	own := routeTo(address)
	if address == "" || address != peerAddress && own == routeTo(peerAddress) {
		return ""
	}

	if address == peerAddress && listensAtPeer {
		own = peer
	}
	if renamed := n.ownPath(old); isAdvertised && host.IsAt(ctx, "//"+renamed, []string{own}) {
		return renamed
	}
	return own
}

// addressOf resolves a host name to one of the addresses of m. It returns "" if the name refers to another host.
func (m Model) addressOf(ctx context.Context, name string) string {
	for _, address := range m.Addresses {
		if host.IsAt(ctx, "//"+net.JoinHostPort(name, "0"), []string{address}) {
			return address
		}
	}
	return ""
}

// routeTo returns the source address that this host uses to reach address, or "".
func routeTo(address string) string {
	urls, _ := host.PeerURLLike("http://" + net.JoinHostPort(address, "2380")) // there may be no route
	return hostOf(urls)
}

// checkListeners returns an error if this host's existing setup does not listen on every network in which clients reach the
// existing member.
func (n Newcomer) checkListeners(ctx context.Context, own *etcdflags.Setup) error {
	listens := etcdclient.Hosts(etcdflags.Values(own.Flags, "listen-client-urls")...)
	if slices.ContainsFunc(listens, func(address string) bool { return net.ParseIP(address).IsUnspecified() }) {
		return nil
	}

	for _, old := range etcdclient.Hosts(etcdflags.Values(n.Model.Running, advertised)...) {
		address := net.ParseIP(n.ownHost(ctx, old, false))
		if address.IsGlobalUnicast() && address.String() != old && !slices.Contains(listens, address.String()) {
			return fail.WithHint(
				fail.Unsafef("%s: clients reach %s at %s, but this etcd would not listen at %s", own.Path, n.Model.Name, old, address),
				"add that address to --listen-client-urls and --%s in that file", advertised)
		}
	}
	return nil
}
