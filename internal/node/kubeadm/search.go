package kubeadm

import (
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/internal/node/filesearch"
	"github.com/etcdha/etcdha/internal/node/staticpod"
)

// A search finds the files that static pods read.
type search struct {
	*filesearch.Search
	root         string
	certificates string // kubeadm's certificatesDir
	logs         []string
}

func newSearch(root, certificates string) *search {
	s := &search{root: root, certificates: certificates}
	s.Search = filesearch.New(root, func(name string) bool { return slices.Contains(s.logs, name) || s.canRegenerate(name) })
	return s
}

// isKubeadmPod reports whether name is the path of a manifest that kubeadm writes.
func isKubeadmPod(name string) bool {
	return slices.ContainsFunc(Pods(), func(own string) bool { return name == staticpod.InPlace(own) || name == staticpod.Aside(own) })
}

// addPods adds the files that static pods read. It includes kubeadm's pods even if they are stopped.
func (s *search) addPods() error {
	host := os.DirFS(s.root)
	pods, err := staticpod.All(host)
	if err != nil {
		return err
	}

	for _, program := range Pods() {
		if p, err := staticpod.Read(host, staticpod.Find(host, program)); err == nil && p.Path == staticpod.Aside(program) {
			pods = append(pods, p)
		}
	}

	for _, p := range pods {
		s.addPod(p)
	}
	return nil
}

func (s *search) addPod(p *staticpod.Pod) {
	s.logs = append(s.logs, namedIn(p, filesearch.LogFlags)...)
	if !isKubeadmPod(p.Path) {
		s.Add(p.Path, "", func(string) string { return "" })
		s.addVolumes(p)
	}

	for _, c := range p.Containers {
		view := func(name string) string {
			onHost, _ := c.Mounts.OnHost(name)
			return onHost
		}
		for _, word := range slices.Concat(c.Args, c.Env) {
			s.Read(word, "", view)
		}
	}
}

// addPatches adds the patches that kubeadm applies to the manifests and to kubelet's configuration.
func (s *search) addPatches() {
	entries, _ := os.ReadDir(filepath.Join(s.root, Patches)) // most hosts have no patches
	for _, e := range entries {
		s.Add(path.Join(Patches, e.Name()), "", func(string) string { return "" })
	}
}

// addVolumes adds the individual files that a pod mounts. The pod may read them even if no argument refers to them.
func (s *search) addVolumes(p *staticpod.Pod) {
	for _, name := range p.HostPaths {
		info, err := os.Stat(filepath.Join(s.root, name))
		switch {
		case err == nil && !info.IsDir():
			s.Add(name, "", func(string) string { return "" })
		case err == nil:
			s.Omit(name, "a directory")
		}
	}
}

// canRegenerate reports whether kubeadm can regenerate the file at the given host path.
func (s *search) canRegenerate(host string) bool {
	if isKubeadmPod(host) {
		return true
	}

	for ca, names := range signedWith {
		if ca == "etcd/ca.key" && !s.isStacked() { // kubeadm makes no certificate for an external etcd
			continue
		}

		_, err := os.Stat(filepath.Join(s.root, s.certificates, ca))
		if err == nil && ca == "ca.key" && slices.Contains(Kubeconfigs(), host) {
			return true
		}
		for _, name := range names {
			at := path.Join(s.certificates, name)
			if err == nil && (host == at+".crt" || host == at+".key") {
				return true
			}
		}
	}

	return false
}

func (s *search) isStacked() bool {
	_, err := os.Stat(filepath.Join(s.root, staticpod.Find(os.DirFS(s.root), "etcd")))
	return err == nil
}
