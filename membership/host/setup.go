package host

import (
	"net"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/datadir"
	"github.com/etcdha/etcdha/internal/etcdflags"
	"github.com/etcdha/etcdha/internal/fail"
)

// etcd's defaults for --name and --initial-advertise-peer-urls.
const (
	DefaultName    = "default"
	DefaultPeerURL = "http://localhost:2380"
)

// PathOnHost returns the directory on the host that a static pod has as dir.
func PathOnHost(setup *etcdflags.Setup, dir string) string {
	var pod struct {
		Spec struct {
			Containers []struct {
				VolumeMounts []struct{ Name, MountPath string }
			}
			Volumes []struct {
				Name     string
				HostPath struct{ Path string }
			}
		}
	}
	if text, err := os.ReadFile(setup.Path); dir == "" || setup.Image == "" || err != nil || yaml.Unmarshal(text, &pod) != nil {
		return dir
	}
	for _, mount := range pod.Spec.Containers[0].VolumeMounts {
		rest, below := strings.CutPrefix(dir+"/", strings.TrimSuffix(mount.MountPath, "/")+"/")
		for _, v := range pod.Spec.Volumes {
			if below && v.Name == mount.Name && v.HostPath.Path != "" {
				return path.Join(v.HostPath.Path, rest)
			}
		}
	}
	return dir
}

// CheckDir refuses a directory that only systemd or kubelet can find: it would seem to be empty.
func CheckDir(flag, dir string) error {
	if dir == "" || filepath.IsAbs(dir) && !strings.ContainsAny(dir, "$%") {
		return nil
	}
	return fail.WithHint(fail.Usagef("%q does not say where etcd has its data on this host", dir), "give the whole path: --%s", flag)
}

// OtherClientURLs returns the client URLs of the members that an etcd with these flags was started to join, in the form of its own.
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

var imageTag = regexp.MustCompile(`:v?(\d+\.\d+\.\d+)[^/]*$`)

// ImageVersion returns the version of etcd in the tag of an image, or "".
func ImageVersion(image string) string {
	if found := imageTag.FindStringSubmatch(image); found != nil {
		return found[1]
	}
	return ""
}

// Directories returns the data directory of an etcd on this host, and its WAL directory if that is set. Without a manifest or a unit, the data
// directory is the usual one. If these do not give whole paths, the error is a [fail.ErrUsage].
func Directories(setup *etcdflags.Setup) (data, wal string, err error) {
	if setup.Path == "" {
		return datadir.Default, "", nil
	}
	data, wal = PathOnHost(setup, setup.Value("data-dir")), PathOnHost(setup, setup.Value("wal-dir"))
	if data == "" || CheckDir("data-dir", data) != nil || CheckDir("wal-dir", wal) != nil {
		return "", "", fail.WithHint(fail.Usagef("%s does not say where etcd has its data on this host", setup.Path), "write the whole path there, as --data-dir")
	}
	return data, wal, nil
}
