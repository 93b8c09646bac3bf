package recovery

import (
	"cmp"
	"errors"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Unreachable is a host to which etcdha cannot log in. The other hosts still probe its etcd.
type Unreachable struct {
	Addresses []string // the login used Addresses[0]
	Named     bool     // whether the user named the host
	Refuses   bool     // whether sshd answered although the login failed
	Err       error

	name    string // the member's name
	link    Link   // the best result of any host's probe of the peer URL
	serving *State
}

// Label returns the name of the host's member, or else the host's address.
func (u *Unreachable) Label() string { return cmp.Or(u.name, u.Addresses[0]) }

// loginHint returns the advice for the failed login. Advice on users and keys cannot help unless an sshd answers.
func (u *Unreachable) loginHint() advice.Hint {
	if errors.Is(u.Err, remote.ErrNoSession) && !u.Refuses {
		return advice.Prose("if a host has another ssh port, name it as --hosts HOST:PORT")
	}
	return fail.Hint(u.Err)
}

// needsSameAdvice reports whether the advice for the login to another host also applies to u.
func (u *Unreachable) needsSameAdvice(other *Unreachable) bool {
	if errors.Is(u.Err, remote.ErrNoSession) && errors.Is(other.Err, remote.ErrNoSession) {
		return u.Refuses == other.Refuses // the hints differ only in the host that they name
	}
	return u.loginHint().Text == other.loginHint().Text
}

// describeUnreachable merges the entries of v.Unreachable that refer to the same host, and adds the results of probing its etcd.
func (v *View) describeUnreachable() {
	tried := v.Unreachable
	members := v.knownMembers()
	v.Unreachable = nil

	for _, attempt := range filter(tried, func(u *Unreachable) bool { return v.hostAt(u.Addresses[0]) == nil }) {
		u := *attempt
		for _, m := range members {
			if matches := intersect(u.Addresses, addressesOf(m)) || m.Name == u.Addresses[0]; matches && v.hostOf(m) == nil {
				u.name = cmp.Or(u.name, m.Name)
				u.Addresses = slices.Concat(u.Addresses, addressesOf(m))
				u.addAnswers(v.Hosts, m)
			}
		}

		if same := v.unreachableAt(u.Addresses...); same != nil {
			same.Addresses = slices.Concat(same.Addresses, u.Addresses)
			same.name = cmp.Or(same.name, u.name)
			same.Refuses = same.Refuses || u.Refuses
			same.link = cmp.Or(same.link, u.link)
			same.serving = cmp.Or(same.serving, u.serving)
		} else {
			v.Unreachable = append(v.Unreachable, &u)
		}
	}
}

func (u *Unreachable) addAnswers(hosts []*Host, m dbfile.Member) {
	order := []LinkState{Blocked, Closed, Listens, OtherCA, Rejected, Answers}
	for _, h := range hosts {
		if link := h.Links[first(m.PeerURLs)]; slices.Index(order, link.State) > slices.Index(order, u.link.State) {
			u.link = link
		}
		u.serving = cmp.Or(u.serving, h.Serving[first(m.ClientURLs)])
	}
}

func (v *View) unreachableAt(addresses ...string) *Unreachable {
	return first(filter(v.Unreachable, func(u *Unreachable) bool { return intersect(u.Addresses, addresses) }))
}

func (v *View) unreachableOf(m dbfile.Member) *Unreachable { return v.unreachableAt(addressesOf(m)...) }

// runsEtcd reports whether the host runs an etcd that may belong to this cluster.
func (u *Unreachable) runsEtcd() bool {
	return u.serving != nil || slices.Contains([]LinkState{Listens, Rejected, Answers}, u.link.State)
}

// isUpIn reports whether the host's etcd is running with the data of cluster s. u may be nil.
func (u *Unreachable) isUpIn(s *State) bool {
	if u != nil && u.serving != nil {
		return u.serving.sameHistory(s)
	}
	return u != nil && u.link.HasData && u.link.Cluster == s.Cluster
}

// isDeclaredGone reports whether the user has said that a host will never start again.
func (v *View) isDeclaredGone(u *Unreachable) bool { return slices.ContainsFunc(u.Addresses, v.IsGone) }

// isGivenUp reports whether the user has accepted the loss of a host, with --gone or by approving a plan. An approval counts only
// after the restore. Until then, a repeated command asks again.
func (v *View) isGivenUp(u *Unreachable) bool {
	s := v.source()
	return v.isDeclaredGone(u) || v.hasRestored(&s) && intersect(u.Addresses, v.roster(&s).Abandoned)
}

// refusal returns the error for a recovery that cannot proceed without a login to this host.
func (u *Unreachable) refusal(because string) error {
	return fail.WithHint(fail.Unsafef("etcd on %s %s, but etcdha cannot inspect it, because etcdha is not logged in to that host: %v",
		u.Label(), because, u.Err),
		"%s", fail.Hint(u.Err).Or(advice.Prose("repeat the command once you can log in to that host")))
}

// missing returns the unreachable hosts that may belong to the cluster now.
func (v *View) missing(s *source) []*Unreachable {
	r := v.roster(s)
	members := slices.Concat(r.Members, v.mayHaveJoined(s))
	isStacked := slices.ContainsFunc(v.Hosts, func(h *Host) bool { return h.APIServer.Stacked })

	return filter(v.Unreachable, func(u *Unreachable) bool {
		isMember := slices.ContainsFunc(members, func(m dbfile.Member) bool { return v.unreachableOf(m) == u })
		hasAPIServer := slices.ContainsFunc(u.Addresses, func(address string) bool { return r.APIServers[address] })

		// On a stacked control plane, a host whose etcd member was removed has lost its kube-apiserver too.
		if isStacked && slices.ContainsFunc(u.Addresses, v.wasRemoved) {
			hasAPIServer = false
		}
		return u.Named || isMember || hasAPIServer
	})
}

// mayHaveJoined returns the members that may have joined the cluster after the data to be restored was written.
//
// It takes them from each host's settings, which name the members that existed when that host joined. These settings can be
// outdated. If the data to be restored already lists the host as a member, the settings are older than the data. If the data
// also records a removal, the settings may name the removed member. From such settings, mayHaveJoined takes only the members
// that the host's kube-apiserver uses.
func (v *View) mayHaveJoined(s *source) (all []dbfile.Member) {
	isFullySalvaged := s.mode == modeSalvage && v.Salvage != nil && v.Salvage.isComplete()
	if s.canUseOwnData() || isFullySalvaged {
		return nil
	}

	for _, h := range v.Hosts {
		if v.hasLeft(h, s) {
			continue
		}
		_, isListed := h.memberIn(s.state.Members)
		all = append(all, filter(h.Hints, func(m dbfile.Member) bool {
			return !isListed || s.state.Removed == 0 || intersect(m.ClientURLs, h.APIServer.Servers)
		})...)
	}

	removed := v.removedMembers(s)
	return filter(all, func(m dbfile.Member) bool { return !lists(removed, m) })
}

// Query returns the query for the next reports, with the member URLs to probe. While the cluster is serving, it skips
// hosts that are down, because each probe would wait for a timeout.
func (v *View) Query() (q Query) {
	q.KeptFiles = v.WithFiles
	mode := v.sourceOnHosts().mode

	for _, m := range v.knownMembers() {
		u := v.unreachableOf(m)
		isOff := u != nil && u.link.State == Blocked
		isOutdated := v.isOldURL(m.PeerURLs...) && mode >= modeStart
		if isOff && mode == modeServing || isOutdated {
			continue
		}

		q.PeerURLs = append(q.PeerURLs, m.PeerURLs...)
		if u != nil {
			q.ClientURLs = append(q.ClientURLs, filter(m.ClientURLs, func(url string) bool { return !etcdclient.OnLoopback(url) })...)
		}
	}

	slices.Sort(q.PeerURLs)
	slices.Sort(q.ClientURLs)
	q.PeerURLs = slices.Compact(q.PeerURLs)
	q.ClientURLs = slices.Compact(q.ClientURLs)
	return q
}
