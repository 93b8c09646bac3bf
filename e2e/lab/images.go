//go:build linux

package lab

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

// Busybox is an image for workloads, which every node has.
const Busybox = "docker.io/library/busybox:lab"

const (
	busybox = "/bin/busybox"
	// iptables is the kind of iptables that the nodes and kube-proxy use.
	iptables = "/usr/sbin/xtables-legacy-multi"
)

var iptablesCommands = []string{"iptables", "iptables-save", "iptables-restore", "ip6tables", "ip6tables-save", "ip6tables-restore"}

// images have the names that kubeadm asks for, so nothing is pulled. etcd has kubeadm's tag, whatever its version is.
type images struct {
	version string // of Kubernetes
	pause   string
	all     []image
	cache   string // containerd's state with all of them imported
}

func findImages(bin string, v Version) (images, error) {
	kubeadm := filepath.Join(bin, v.Kubernetes, "kubeadm")
	version, err := words(kubeadm, "version", "-o", "short")
	if err != nil {
		return images{}, fmt.Errorf("%w\nhint: make lab and make test-nodes build and install what the lab runs", err)
	}
	found := images{version: version[0]}

	names, err := words(kubeadm, "config", "images", "list", "--kubernetes-version", found.version)
	if err != nil {
		return images{}, err
	}
	applets, err := words(busybox, "--list")
	if err != nil {
		return images{}, err
	}

	for _, name := range append(names, Busybox) {
		found.all = append(found.all, describeImage(name, bin, v, applets))
		if strings.Contains(name, "/pause:") {
			found.pause = name
		}
	}

	key, err := found.key()
	found.cache = filepath.Join(home, "images-"+key)
	return found, err
}

// describeImage returns the content of an image. That of CoreDNS has no program: it never runs, but an old kubeadm would pull it.
func describeImage(name, bin string, v Version, applets []string) image {
	i := image{name: name, copies: map[string]string{}, scripts: map[string]string{}, links: map[string]string{}}
	switch program, _, _ := strings.Cut(path.Base(name), ":"); program {
	case "kube-apiserver", "kube-controller-manager", "kube-scheduler":
		i.add(filepath.Join(bin, v.Kubernetes, program))
	case "etcd":
		for _, p := range v.etcdPrograms() {
			i.add(filepath.Join(bin, p))
		}
	case "kube-proxy":
		i.add(busybox)
		i.add(iptables, iptablesCommands...)
		extensions, _ := filepath.Glob("/usr/lib/*/xtables/*.so") // the pattern is valid
		for _, e := range extensions {
			i.copies[e] = e
		}
		i.copies["/opt/kube-proxy"] = filepath.Join(bin, v.Kubernetes, program)
		i.scripts[imagePath+"/kube-proxy"] = string(embedded("files/kube-proxy"))
	case "pause":
		i.add(busybox)
		i.scripts["/pause"] = string(embedded("files/pause"))
		i.entrypoint = []string{"/pause"}
	case "busybox":
		i.add(busybox, applets...)
	}
	return i
}

// key changes with an image's programs. It is the same for all checkouts that have built the same programs.
func (s images) key() (string, error) {
	h := sha256.New()
	fmt.Fprintf(h, "%v\n", FrugalGo)
	for _, i := range s.all {
		stamps := map[string]string{}
		for place, source := range i.copies {
			stamp, err := stampOf(source)
			if err != nil {
				return "", err
			}
			stamps[place] = stamp
		}
		fmt.Fprintf(h, "%v %v %v %v %v\n", i.name, i.entrypoint, stamps, i.scripts, i.links)
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:8]), nil
}

// stampOf identifies a program by its size and its beginning, where the linker puts the build id.
func stampOf(program string) (string, error) {
	f, err := os.Open(program)
	if err != nil {
		return "", err
	}
	defer f.Close()
	head, readErr := io.ReadAll(io.LimitReader(f, 64<<10))
	size, err := f.Seek(0, io.SeekEnd)
	return fmt.Sprintf("%d %x", size, sha256.Sum256(head)), errors.Join(readErr, err)
}

// cacheImages lets a node import the images, unless they are in the cache, and keeps the state of its containerd.
func (l *Lab) cacheImages(ctx context.Context) error {
	if _, err := os.Stat(l.images.cache); !errors.Is(err, os.ErrNotExist) {
		return err
	}

	n := l.nodes[0]
	if err := n.start(ctx); err != nil {
		return err
	}
	if err := n.importImages(ctx, l.images); err != nil {
		return err
	}

	if _, err := n.Output(ctx, "systemctl stop containerd"); err != nil {
		return err
	}
	if err := n.PowerOff(); err != nil {
		return err
	}

	if err := os.Rename(n.Disk(containerdState), l.images.cache); err != nil {
		return err
	}
	return n.Destroy()
}

// ImportImage gives the node an image with one program of the machine.
func (n *Node) ImportImage(ctx context.Context, name, program string) error {
	i := image{name: name, copies: map[string]string{}}
	i.add(program)
	return n.importImages(ctx, images{all: []image{i}})
}

func (n *Node) importImages(ctx context.Context, s images) error {
	for _, i := range s.all {
		archive, err := i.archive()
		if err != nil {
			return err
		}
		if _, err := n.output(ctx, "ctr -n k8s.io images import -", bytes.NewReader(archive)); err != nil {
			return err
		}
	}
	return nil
}

// words runs a program of the machine, and returns the words of its output.
func words(name string, args ...string) ([]string, error) {
	out, err := exec.Command(name, args...).Output()
	if err != nil {
		return nil, fmt.Errorf("run %s: %w", name, err)
	}
	return strings.Fields(string(out)), nil
}
