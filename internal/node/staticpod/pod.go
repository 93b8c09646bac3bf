package staticpod

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// Pod holds the parts of a static pod's manifest that describe its programs and their files.
type Pod struct {
	Path            string // path of the manifest
	Namespace, Name string
	Containers      []Container
	HostPaths       []string // paths of the hostPath volumes
	Restarts        bool     // true if the restart policy is Always
}

// Container is a container of a [Pod].
type Container struct {
	Name, Image string
	Args        []string // the manifest's command, followed by its args
	Env         []string // NAME=VALUE
	User        string   // the id in runAsUser, or ""
	Mounts      Mounts
	SubMounts   []string  // the mount paths that show only a subPath of their volume
	Probes      []url.URL // URLs of the HTTP probes, without paths
}

// Mounts maps each cleaned mount path in a container to the source of the volume. Only a source that is an absolute
// path refers to the host.
type Mounts map[string]string

// OnHost converts a path in the container to the path on the host. It returns "" if the file is not on the host. If
// volumes are nested, the innermost volume wins.
func (m Mounts) OnHost(name string) (onHost string, isMounted bool) {
	name = path.Clean(name)
	for dir := name; path.IsAbs(dir); dir = path.Dir(dir) {
		source, isMounted := m[dir]
		if path.IsAbs(source) {
			return path.Join(source, strings.TrimPrefix(name, dir)), true
		}
		if isMounted || dir == "/" {
			return "", isMounted
		}
	}
	return "", false
}

// manifest holds the fields of a Kubernetes Pod that this package reads.
type manifest struct {
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		RestartPolicy   string
		SecurityContext securityContext
		Containers      []struct {
			Name, Image     string
			Command, Args   []string
			Env             []struct{ Name, Value string }
			VolumeMounts    []struct{ Name, MountPath, SubPath string }
			Ports           []port
			SecurityContext securityContext

			LivenessProbe, ReadinessProbe, StartupProbe probe
		}
		Volumes []struct {
			Name     string
			HostPath struct{ Path string }
		}
	}
}

type securityContext struct{ RunAsUser *int64 }

type port struct {
	Name          string
	ContainerPort int
}

type probe struct {
	HTTPGet *struct {
		Scheme, Host string
		Port         any // a number, or the name of a port
	}
}

// urlsOf returns the URLs to which kubelet sends the HTTP probes.
func urlsOf(ports []port, probes ...probe) (all []url.URL) {
	for _, p := range probes {
		if p.HTTPGet == nil {
			continue
		}

		number := p.HTTPGet.Port
		if i := slices.IndexFunc(ports, func(p port) bool { return p.Name == number }); i >= 0 {
			number = ports[i].ContainerPort
		}

		address := net.JoinHostPort(p.HTTPGet.Host, fmt.Sprint(number))
		all = append(all, url.URL{Scheme: strings.ToLower(cmp.Or(p.HTTPGet.Scheme, "http")), Host: address})
	}
	return all
}

// Parse parses a manifest in YAML or JSON. name is the path of the manifest.
func Parse(name string, text []byte) (*Pod, error) {
	var m manifest
	if err := yaml.Unmarshal(text, &m); err != nil {
		return nil, fmt.Errorf("%s is not a valid manifest: %w", name, err)
	}

	p := &Pod{Path: name, Namespace: cmp.Or(m.Metadata.Namespace, "default"), Name: m.Metadata.Name}
	p.Restarts = cmp.Or(m.Spec.RestartPolicy, "Always") == "Always"

	sources := make(map[string]string)
	for _, v := range m.Spec.Volumes {
		sources[v.Name] = v.HostPath.Path
		if v.HostPath.Path != "" {
			p.HostPaths = append(p.HostPaths, path.Clean(v.HostPath.Path))
		}
	}

	for _, written := range m.Spec.Containers {
		c := Container{Name: written.Name, Image: written.Image, Args: slices.Concat(written.Command, written.Args), Mounts: Mounts{}}
		c.Probes = urlsOf(written.Ports, written.LivenessProbe, written.ReadinessProbe, written.StartupProbe)
		if user := cmp.Or(written.SecurityContext.RunAsUser, m.Spec.SecurityContext.RunAsUser); user != nil {
			c.User = fmt.Sprint(*user)
		}
		for _, v := range written.Env {
			c.Env = append(c.Env, v.Name+"="+v.Value)
		}
		for _, mount := range written.VolumeMounts {
			c.Mounts[path.Clean(mount.MountPath)] = path.Join(sources[mount.Name], mount.SubPath)
			if mount.SubPath != "" {
				c.SubMounts = append(c.SubMounts, path.Clean(mount.MountPath))
			}
		}
		p.Containers = append(p.Containers, c)
	}

	return p, nil
}

// Main returns the pod's first container, which runs its main program.
func (p *Pod) Main() (Container, error) {
	if len(p.Containers) == 0 {
		return Container{}, fmt.Errorf("%s is not a valid manifest: it has no container", p.Path)
	}
	return p.Containers[0], nil
}
