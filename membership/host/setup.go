package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/mountpoint"
)

// etcd's defaults for --name and --initial-advertise-peer-urls.
const (
	DefaultName    = "default"
	DefaultPeerURL = "http://localhost:2380"
)

// CheckDir returns an error if dir is a relative path, or contains variables that only systemd or kubelet can expand. etcdha
// would look for such a directory in the wrong place, and conclude that it is empty.
func CheckDir(flag, dir string) error {
	if dir == "" || filepath.IsAbs(dir) && !strings.ContainsAny(dir, "$%") {
		return nil
	}
	return fail.WithHint(fail.Usagef("the directory %q is a relative path, or contains $ or %%", dir), "pass the full path with --%s", flag)
}

// OtherClientURLs guesses the client URLs of the other members in etcd's --initial-cluster. It assumes that they use
// the same scheme and port as this etcd.
func OtherClientURLs(flags []string) (urls []string) {
	own, _ := etcdflags.Value(flags, "advertise-client-urls")
	like, err := url.Parse(strings.Split(own, ",")[0])
	if err != nil || own == "" {
		return nil
	}

	for _, member := range etcdflags.Values(flags, "initial-cluster") {
		_, peer, _ := strings.Cut(member, "=")
		if u, err := url.Parse(peer); err == nil && !IsLocal(peer) {
			urls = append(urls, like.Scheme+"://"+net.JoinHostPort(u.Hostname(), like.Port()))
		}
	}
	return urls
}

// ImageVersion returns the version of etcd in the tag of an image, or "".
func ImageVersion(image string) string { return etcdversion.OfImage(image) }

// Directories returns the data directory and the WAL directory of an etcd, for a command that may change that etcd. wal is ""
// if no separate WAL directory is configured. If the host has no etcd, data is the default data directory.
//
// If either directory cannot be determined, the error is a [fail.ErrUsage]. If [CheckDisk] fails for a directory, Directories
// returns that error, and still returns the paths.
func Directories(setup *etcdflags.Setup) (data, wal string, err error) {
	wal, known := setup.WALDir()
	switch {
	case setup.Err != nil:
		return "", "", setup.Err
	case setup.Unknown != nil:
		return "", "", fail.WithHint(UnknownData(setup), "fix the error, and repeat the command as root")
	case setup.Path == "":
		return datadir.Default, "", CheckDisk(datadir.Default)
	case setup.DataDir() == "" || !known:
		return "", "", fail.WithHint(UnknownData(setup), "set --data-dir to an absolute path in that file")
	}

	if err := CheckDisk(setup.DataDir()); err != nil {
		return setup.DataDir(), wal, err
	}
	return setup.DataDir(), wal, CheckDisk(wal)
}

// UnknownData returns the [fail.ErrUsage] for a setup whose data directory is not known.
func UnknownData(setup *etcdflags.Setup) error {
	if setup.Unknown == nil {
		return fail.Usagef("%s does not specify the etcd data directory on this host", setup.Path)
	}
	return fail.Usagef("%s does not specify the etcd data directory on this host: %v", cmp.Or(setup.Path, "the manifest"), setup.Unknown)
}

// CheckDisk returns an error if the disk that should hold dir, one of etcd's directories, is missing or unreadable.
// Without this check, the caller would mistake the directory for an empty one. If dir is "", CheckDisk returns nil.
func CheckDisk(dir string) error {
	if dir == "" {
		return nil
	}

	member := filepath.Join(dir, "member")
	for at := member; at != filepath.Dir(at); at = filepath.Dir(at) {
		_, err := os.Stat(at)
		if target, notLink := os.Readlink(at); err != nil && notLink == nil {
			return fail.WithHint(fmt.Errorf("%s is a link to %s, which is missing", at, target),
				"mount the missing disk. If the disk is lost, create the directory")
		}
		if errors.Is(err, fs.ErrPermission) {
			return fail.WithHint(err, "run it as root")
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fail.WithHint(err, "repair or replace that file system")
		}
	}

	return mountpoint.Check(member)
}

// SetupFor finds the etcd on this host that belongs to the cluster at endpoints, and returns its setup. It is meant for
// commands that modify that etcd. If the host runs several etcd instances, SetupFor picks the one that listens on a port of
// the endpoints. If endpoints is empty, it returns the host's main etcd, as defined by [etcdflags.OfHost].
func SetupFor(endpoints []string) (*etcdflags.Setup, error) {
	return selectSetup(etcdflags.OfHost("/"), etcdflags.All("/"), endpoints)
}

func selectSetup(main *etcdflags.Setup, all []*etcdflags.Setup, endpoints []string) (*etcdflags.Setup, error) {
	if len(all) < 2 || len(endpoints) == 0 || main.IsManaged() {
		return main, main.Err
	}

	all = slices.DeleteFunc(all, func(s *etcdflags.Setup) bool {
		_, isKnown := s.ListenURLs() // only the main etcd may be assumed to have the usual port
		return !listensLike(s, endpoints) || !isKnown && s.Name != main.Name
	})
	if len(all) != 1 {
		return nil, fail.WithHint(fail.Unsafef("this host has several etcd instances, and the endpoint ports do not show which one to use"),
			"pass the client URLs of only one cluster")
	}
	return all[0], nil
}

// CheckIsMain returns a [fail.ErrUnsafe] if a cluster has endpoints on this host, but they belong to another etcd than the main one.
// A command that changes only the main etcd would apply that cluster's backups to the wrong member.
func CheckIsMain(ctx context.Context, endpoints []string) error {
	local := slices.DeleteFunc(slices.Clone(endpoints), func(url string) bool { return !LeadsHere(ctx, url) })
	if len(local) == 0 {
		return nil
	}
	return checkIsMain(etcdflags.OfHost("/"), etcdflags.All("/"), local)
}

func checkIsMain(main *etcdflags.Setup, all []*etcdflags.Setup, local []string) error {
	isOfMain := listensLike(main, local) || sharesPort(main.Value("advertise-client-urls"), local) // a container may map its port
	if main.Path == "" || main.IsManaged() || isOfMain {
		return nil
	}

	// A stopped second etcd may not be found at all, so a different port is reason enough.
	unit, dir := "UNIT", ""
	_, showsPort := main.ListenURLs()
	if own, err := selectSetup(main, all, local); err == nil && own.Name != main.Name {
		unit, dir = own.Name, own.DataDir()
	} else if err == nil && !showsPort {
		return nil
	}
	return fail.WithHint(fail.Unsafef("this host's main etcd, which is defined in %s, does not listen at %s", main.Path, local[0]),
		"%s\n%s", startHint(unit), restoreHint(dir))
}

// listensLike reports whether an etcd listens at the port of any endpoint.
func listensLike(s *etcdflags.Setup, endpoints []string) bool {
	urls, _ := s.ListenURLs()
	return sharesPort(urls, endpoints)
}

// sharesPort reports whether one of the comma-separated URLs has the port of any endpoint.
func sharesPort(urls string, endpoints []string) bool {
	port := func(url string) string { return strings.TrimSuffix(url[strings.LastIndexByte(url, ':')+1:], "/") }
	for own := range strings.SplitSeq(urls, ",") {
		if slices.ContainsFunc(endpoints, func(url string) bool { return port(url) == port(own) }) {
			return true
		}
	}
	return false
}
