package membership

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Named returns the listed member with the given name, hexadecimal id, URL, HOST:PORT or IP address. It returns a usage error
// unless exactly one member matches.
func (o *Observation) Named(who string) (*Member, error) {
	switch found := o.matching(who); {
	case len(found) == 0:
		return nil, fail.WithHint(fail.Usagef("no member %q", who), "the members are %s", o.labels())
	case len(found) == 1:
		return found[0], nil
	case found[0].Name == who:
		return nil, fail.WithHint(fail.Usagef("%d members are named %s", len(found), who), "give the id: %s or %s", found[0].ID, found[1].ID)
	default:
		return nil, fail.WithHint(fail.Usagef("%d members have the address %s", len(found), who), "name one of them: %s", labels(found, ", "))
	}
}

// matching returns the listed members that the user may mean. Names take priority, because a name such as "abc" is also a valid
// id.
func (o *Observation) matching(who string) []*Member {
	id, err := strconv.ParseUint(who, 16, 64)

	for _, matches := range []func(*Member) bool{
		func(m *Member) bool { return m.Name == who && who != "" },
		func(m *Member) bool { return err == nil && m.ID == quorum.ID(id) },
		func(m *Member) bool { return m.hasAddress(who) },
	} {
		if found := o.filter(matches); len(found) > 0 {
			return found
		}
	}
	return nil
}

// hasAddress reports whether address is a URL of m, with or without its scheme, or the IP address in a peer URL.
//
// A bare DNS name does not count. It may be the name of a removed member, and a repeated command would then remove the successor.
func (m *Member) hasAddress(address string) bool {
	isURL := func(url string) bool { return url == address || strings.HasSuffix(url, "://"+address) }
	isIP := net.ParseIP(address) != nil && slices.Contains(etcdclient.Hosts(m.PeerURLs...), address)
	return isIP || slices.ContainsFunc(slices.Concat(m.PeerURLs, m.ClientURLs), isURL)
}

// absenceNotes returns a note if no member has this name, id or address.
func (o *Observation) absenceNotes(who string) []string {
	if !o.HasQuorum || len(o.matching(who)) > 0 {
		return nil
	}

	what := "name"
	if isID(who) {
		what = "id"
	}
	return []string{fmt.Sprintf("no member has the %s %s (already removed?); the members are %s", what, who, o.labels())}
}

// labels returns the members' names, separated by commas. A member without a name is listed by its id.
func (o *Observation) labels() string { return labels(o.Listed(), ", ") }

// minIDDigits is the length from which a string of hex digits is treated as an id and not as a name. An id is a 64-bit
// hash, so only one id in four billion is shorter.
const minIDDigits = 8

// isID reports whether s can only be a member id, and not a name.
func isID(s string) bool {
	_, err := strconv.ParseUint(s, 16, 64)
	return err == nil && len(s) >= minIDDigits
}
