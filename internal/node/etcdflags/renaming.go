package etcdflags

import (
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Names holds the names of a member that may appear in its file paths, such as cp1 in member-cp1.pem. An unknown name is "".
type Names struct {
	Address, Member, Host string
}

// A Renaming derives the file paths of a new member from the paths of an existing member.
type Renaming struct {
	From, To Names
}

// BetweenMembers returns the renaming from one member to another, if only their names and peer URLs are known.
func BetweenMembers(from string, fromPeerURLs []string, to string, toPeerURLs []string) Renaming {
	return Renaming{From: namesOf(from, fromPeerURLs), To: namesOf(to, toPeerURLs)}
}

func namesOf(member string, peerURLs []string) Names {
	names := Names{Member: member}
	if len(peerURLs) == 0 {
		return names
	}

	if u, err := url.Parse(peerURLs[0]); err == nil {
		names.Address = u.Hostname()
	}
	if net.ParseIP(names.Address) == nil {
		names.Host, _, _ = strings.Cut(names.Address, ".")
	}
	return names
}

// Pairs returns each old name with its replacement, if both are known.
func (r Renaming) Pairs() [][2]string {
	pairs := [][2]string{{r.From.Address, r.To.Address}, {r.From.Member, r.To.Member}, {r.From.Host, r.To.Host}}
	return slices.DeleteFunc(pairs, func(pair [2]string) bool { return pair[0] == "" || pair[1] == "" })
}

// reservedWords holds the path elements that are never renamed, even if a member has a name such as "etcd" or "server".
const reservedWords = "/etc/kubernetes/pki/etcd/server/peer/ca"

// Path returns the new member's version of a file path. It applies the first of [Renaming.Pairs] that changes the path.
func (r Renaming) Path(file string) string {
	for _, pair := range r.Pairs() {
		from := wordInPath(pair[0])
		to := pair[1]
		if pair[0] == to || !from.MatchString(file) || from.MatchString(reservedWords) {
			continue
		}

		// The new name may contain the old name, as cp1-new contains cp1. In that case, keep a path that already has the
		// new name, so that it is not renamed twice.
		if from.MatchString(to) && wordInPath(to).MatchString(file) {
			return file
		}
		return from.ReplaceAllString(file, "${1}"+strings.ReplaceAll(to, "$", "$$")+"${2}")
	}
	return file
}

func wordInPath(word string) *regexp.Regexp {
	return regexp.MustCompile(`(^|[/._-])` + regexp.QuoteMeta(word) + `($|[/._-])`)
}
