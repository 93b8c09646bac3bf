package etcdservers

import (
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// urlChars lists the characters that are allowed in an etcd server URL. None of them is special in a quoted string in
// YAML, systemd or a shell.
const urlChars = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:/.-_[]"

// Split splits the value of --etcd-servers at its commas. It drops empty items and white space around the URLs, so that
// a list with such mistakes can be shown and repaired.
//
// kube-apiserver itself parses the value as a line of CSV, which differs in two ways. First, kube-apiserver keeps the
// white space, and so cannot reach the affected server. Second, it removes quotes, whereas Split keeps them. No list needs
// quotes, and this package refuses a list that has them.
func Split(value string) []string {
	var servers []string
	for server := range strings.SplitSeq(value, ",") {
		server = strings.TrimSpace(server)
		if server != "" {
			servers = append(servers, server)
		}
	}
	return servers
}

// CheckServers returns a usage error unless all servers are etcd client URLs that need no quoting or escaping in any
// supported file format.
func CheckServers(servers []string) error {
	if len(servers) == 0 {
		return fail.Usagef("the list of servers is empty")
	}

	for i, server := range servers {
		if strings.Contains(server, "@") { // the URL may contain a password: do not show it
			return fail.WithHint(fail.Usagef("server %d of the list has a user name or password in its URL", i+1),
				"omit the credentials: kube-apiserver authenticates to etcd with its certificate")
		}
		if why := urlProblem(server); why != "" {
			return fail.WithHint(fail.Usagef("%q is not a valid etcd URL: %s", server, why), "example: https://10.0.0.1:2379")
		}
		if slices.ContainsFunc(servers[:i], func(other string) bool { return canonicalURL(other) == canonicalURL(server) }) {
			return fail.Usagef("%s is in the list twice", server)
		}
	}

	return nil
}

// canonicalURL normalizes a URL for comparison: it converts the URL to lower case and drops trailing slashes.
func canonicalURL(server string) string { return strings.TrimRight(strings.ToLower(server), "/") }

// urlProblem returns the reason why server is not a valid etcd client URL, or "" if it is valid.
func urlProblem(server string) string {
	u, err := url.Parse(server)
	switch {
	case err != nil || strings.Trim(server, urlChars) != "":
		return "it cannot be parsed, or has special characters"
	case !strings.HasPrefix(server, "https://") && !strings.HasPrefix(server, "http://"):
		return "it must begin with https:// or http://"
	case strings.TrimRight(u.Path, "/") != "":
		return "it has a path"
	case strings.HasSuffix(u.Host, ":"):
		return "the port number is missing after the colon"
	case !isHost(u.Host, u.Hostname()):
		return "its host is not a valid hostname or IP address"
	}

	if port := u.Port(); port != "" {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return "its port is not between 1 and 65535"
		}
	}
	return ""
}

// hostLabel matches one dot-separated part of a hostname. It accepts underscores, which DNS forbids but container names use.
var hostLabel = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?$`)

// isHost reports whether a URL's host is a valid name or IP address. A host that consists only of digits and dots must
// be an IP address.
func isHost(host, name string) bool {
	if strings.HasPrefix(host, "[") || strings.Trim(name, "0123456789.") == "" {
		_, err := netip.ParseAddr(name)
		return err == nil
	}

	for part := range strings.SplitSeq(strings.TrimSuffix(name, "."), ".") {
		if !hostLabel.MatchString(part) {
			return false
		}
	}
	return len(name) <= 253
}

var (
	// placeholderMark matches the characters and words that indicate a template placeholder. No server URL contains them.
	placeholderMark = regexp.MustCompile(`(?i)[${}<>%@]|\[\[|\]\]|__|placeholder`)

	// variableName matches a server or a host that looks like the name of a variable.
	variableName = regexp.MustCompile(`^[A-Z_]+[A-Z0-9_]*$|://[A-Z][A-Z0-9]*_[A-Z0-9_]*(:|/|$)`)

	webURL = regexp.MustCompile(`^(?i:https?)://[^/:]`)
)

// checkServers refuses a file whose server list has an item that is not a URL, because an edit would lose that item's
// meaning. The error never includes a possible password.
func (s *source) checkServers(line int, servers []string) error {
	for _, server := range servers {
		_, host, isURL := strings.Cut(server, "://")
		switch {
		case isURL && strings.Contains(host, "@") && !strings.HasPrefix(host, "@"):
			return s.refuse(line, "has a user name or password in a server URL, but kube-apiserver does not use such credentials",
				"remove the credentials by hand: kube-apiserver authenticates to etcd with its certificate")
		case strings.Contains(server, "@"):
			return s.refuse(line, "is a template: the server list contains a placeholder",
				"change the template's values, then render it again")
		case placeholderMark.MatchString(server) || variableName.MatchString(server):
			return s.refuse(line, fmt.Sprintf("is a template: %s has no value yet", server),
				"change the template's values, then render it again")
		case strings.Trim(server, urlChars) != "" || !webURL.MatchString(server):
			return s.refuse(line, fmt.Sprintf("%q in the list is not an http or https URL", server), "edit the file by hand")
		}
	}

	return nil
}
