package etcdflags

import (
	"regexp"
	"slices"
	"strings"
)

// Names are the words by which a path can refer to a member, as in member-cp1.pem. Unknown names are "".
type Names struct {
	Address, Member, Host string
}

// A Renaming turns the paths of one member into those of a new member.
type Renaming struct {
	From, To Names
}

// Pairs returns each old name with its replacement, if both are known.
func (r Renaming) Pairs() [][2]string {
	pairs := [][2]string{{r.From.Address, r.To.Address}, {r.From.Member, r.To.Member}, {r.From.Host, r.To.Host}}
	return slices.DeleteFunc(pairs, func(pair [2]string) bool { return pair[0] == "" || pair[1] == "" })
}

// usualWords are never replaced, because a member can have the name etcd or server.
const usualWords = "/etc/kubernetes/pki/etcd/server/peer/ca"

// Path returns the path for the new member. It applies the first pair that changes the path.
func (r Renaming) Path(file string) string {
	for _, pair := range r.Pairs() {
		from, to := wordInPath(pair[0]), pair[1]
		if pair[0] == to || !from.MatchString(file) || from.MatchString(usualWords) {
			continue
		}

		// A new name can contain the old one, as cp1-new does. Such a path was renamed before.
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
