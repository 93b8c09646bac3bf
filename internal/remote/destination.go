package remote

import (
	"net"
	"regexp"
	"strings"
)

// A Destination is a host that ssh logs in to. The zero value means this host, which is reached without ssh.
type Destination struct {
	User, Host, Port string

	caller *caller // the user who runs ssh, or nil for the user of this process
}

// ParseDestination parses [USER@]HOST[:PORT], with or without ssh://.
func ParseDestination(s string) (d Destination) {
	d.Host = strings.TrimPrefix(s, "ssh://")
	if at := strings.LastIndexByte(d.Host, '@'); at >= 0 {
		d.User = d.Host[:at]
		d.Host = d.Host[at+1:]
	}
	if host, port, err := net.SplitHostPort(d.Host); err == nil {
		d.Host, d.Port = host, port
	}
	d.Host = strings.Trim(d.Host, "[]")
	return d
}

// String is the inverse of [ParseDestination].
func (d Destination) String() string {
	s := d.Host
	if d.Port != "" {
		s = net.JoinHostPort(d.Host, d.Port)
	}
	return strings.TrimPrefix(d.User+"@"+s, "@")
}

// MarshalText implements [encoding.TextMarshaler].
func (d Destination) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (d *Destination) UnmarshalText(text []byte) error {
	*d = ParseDestination(string(text))
	return nil
}

// safeWord matches a user name, host name, address or port that has no special characters.
var safeWord = regexp.MustCompile(`^[\w:][\w.:-]*$`)

// IsPlain reports whether d is safe to use on a command line and in an ssh ProxyCommand. A member name from etcd can
// contain any text, such as a flag or another user's name.
func (d Destination) IsPlain() bool {
	isSafe := func(part string) bool { return part == "" || safeWord.MatchString(part) }
	return safeWord.MatchString(d.Host) && isSafe(d.User) && isSafe(d.Port)
}
