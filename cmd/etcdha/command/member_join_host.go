package command

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/datadir"
	"github.com/etcdha/etcdha/internal/etcdflags"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
)

// newJoiner finds out how this host runs etcd, unless flags say it.
func newJoiner(c *call, o *joinOptions) (*joiner, error) {
	if len(c.args) > 1 {
		return nil, fail.Usagef("%s takes one argument: NAME", c.name)
	}
	j := &joiner{call: c, joinOptions: o, urls: stringsOf(o.peerURLs), until: now().Add(o.wait)}
	if len(c.args) == 1 {
		j.name = c.args[0]
	}
	setup := new(etcdflags.Setup)
	if o.start.render == "" {
		setup = etcdflags.OfHost("/")
	}
	value := func(name string) string { value, _ := etcdflags.Value(setup.Flags, name); return value }
	if own := value("name"); own != "" && j.name != "" && own != j.name {
		return nil, fail.WithHint(fail.Usagef("%s runs etcd with the name %s, not %s", setup.Path, own, j.name), "omit the name, or change it there")
	}
	j.name = cmp.Or(j.name, value("name"))
	if len(j.urls) == 0 {
		j.urls = etcdflags.Values(setup.Flags, "initial-advertise-peer-urls")
	}
	o.step.cluster.joins = true
	if !c.isSet("endpoints") && !c.isSet("discovery-srv") {
		o.step.cluster.others = othersIn(setup.Flags)
	}
	if setup.Path != "" && o.dataDir == "" && value("data-dir") == "" {
		return nil, fail.WithHint(fail.Usagef("%s does not say where etcd has its data", setup.Path), "give --data-dir")
	}
	j.service = etcdService{
		setup: setup, wait: o.wait, now: now,
		dataDir: cmp.Or(o.dataDir, onHost(setup, value("data-dir")), datadir.Default),
		walDir:  cmp.Or(o.walDir, onHost(setup, value("wal-dir"))),
		say:     func(format string, args ...any) { printText(c.stderr, format, args...) },
	}
	if setup.Path == "" && o.start.render == "" {
		o.start.render, o.start.out = membership.RenderSystemd, etcdUnit
		if _, err := os.Stat("/etc/kubernetes/manifests"); err == nil {
			o.start.render, o.start.out = membership.RenderStaticPod, etcdflags.Manifest
		}
		if isWritten(o.start.out) {
			return nil, fail.WithHint(fail.Usagef("%s does not say how etcd is started, or cannot be read", o.start.out), "mend it, or move it away")
		}
	}
	j.service.unit = setup.Path != "" && setup.Image == "" || o.start.out == etcdUnit
	return j, errors.Join(checkPlace("data-dir", j.service.dataDir), checkPlace("wal-dir", j.service.walDir))
}

// isWritten reports whether a file has content, which may be unreadable.
func isWritten(name string) bool {
	text, err := os.ReadFile(name)
	return len(bytes.TrimSpace(text)) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist)
}

// checkPlace refuses a directory that only systemd or kubelet can find: it would seem to be empty.
func checkPlace(flag, dir string) error {
	if dir == "" || filepath.IsAbs(dir) && !strings.ContainsAny(dir, "$%") {
		return nil
	}
	return fail.WithHint(fail.Usagef("%q does not say where etcd has its data on this host", dir), "give the whole path: --%s", flag)
}

// onHost returns the directory on the host that a static pod has as dir.
func onHost(setup *etcdflags.Setup, dir string) string {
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

// othersIn returns the client URLs of the members that an etcd with these flags was started to join, in the form of its own.
func othersIn(flags []string) (urls []string) {
	own, _ := etcdflags.Value(flags, "advertise-client-urls")
	like, err := url.Parse(strings.Split(own, ",")[0])
	if err != nil || own == "" {
		return nil
	}
	for _, member := range etcdflags.Values(flags, "initial-cluster") {
		_, peer, _ := strings.Cut(member, "=")
		if u, err := url.Parse(peer); err == nil && !isHere(peer) {
			urls = append(urls, like.Scheme+"://"+net.JoinHostPort(u.Hostname(), like.Port()))
		}
	}
	return urls
}

// identify finds the name and the peer URLs of the member on this host, unless they are known: those of a listed member at one of its
// addresses, or else new ones.
func (j *joiner) identify(ctx context.Context, o *membership.Observation) error {
	own, err := ownAddresses()
	if err != nil {
		return err
	}
	var here []*membership.Member
	for _, m := range o.Listed() {
		if (j.name == "" || m.Name == j.name) && slices.ContainsFunc(m.PeerURLs, func(u string) bool { return isAt(ctx, u, own) }) {
			here = append(here, m)
		}
	}
	switch {
	case len(j.urls) > 0:
	case len(here) > 1:
		return fail.Usagef("several members are at addresses of this host: give the name or --peer-urls")
	case len(here) == 1:
		j.urls, j.name = here[0].PeerURLs, cmp.Or(here[0].Name, j.name)
	default:
		if j.urls, err = peerURLLike(o.Listed()[0].PeerURLs[0]); err != nil {
			return err
		}
	}
	if j.name == "" {
		j.name, err = os.Hostname()
	}
	return err
}

// peerURLLike returns the peer URL for this host in a cluster with another one. Its address is the one with which this host reaches that.
func peerURLLike(other string) ([]string, error) {
	u, err := url.Parse(other)
	if err != nil {
		return nil, err
	}
	route, err := net.Dial("udp", u.Host) // sends nothing
	if err != nil {
		return nil, fail.WithHint(fmt.Errorf("find the address of this host: %w", err), "give --peer-urls")
	}
	defer route.Close()
	address, _, err := net.SplitHostPort(route.LocalAddr().String())
	return []string{u.Scheme + "://" + net.JoinHostPort(address, u.Port())}, err
}
