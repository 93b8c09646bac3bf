package apiserver

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// agentFor returns the agent for a file of a host on which root owns all files.
func agentFor(t *testing.T, files fstest.MapFS, name string) *Agent {
	t.Helper()
	for _, f := range files {
		f.Sys = &syscall.Stat_t{}
	}
	f, err := etcdservers.Read(files, name)
	if err != nil {
		t.Fatal(err)
	}
	return &Agent{
		FS: files, File: f, Follow: name, Image: "registry.example.com/etcdha:v1", Binary: "/bin/true",
		Listen: DefaultListen, Copies: DefaultCopies,
	}
}

func podAgent(t *testing.T) *Agent {
	return agentFor(t, newFollowed(t).files, followedFile)
}

// pod has the relevant fields of a manifest.
type pod struct {
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		HostNetwork, HostPID          bool
		PriorityClassName             string
		TerminationGracePeriodSeconds int
		Tolerations                   []struct{ Operator string }
		Containers                    []struct {
			Command       []string
			Env           []struct{ Name, Value string }
			Image         string
			LivenessProbe *struct {
				HTTPGet struct {
					Scheme, Host, Path string
					Port               int
				}
			}
			SecurityContext struct {
				ReadOnlyRootFilesystem   bool
				AllowPrivilegeEscalation *bool
				Capabilities             struct{ Add, Drop []string }
			}
			VolumeMounts []struct {
				Name, MountPath string
				ReadOnly        bool
			}
		}
		Volumes []struct {
			Name     string
			HostPath struct{ Path, Type string }
		}
	}
}

func renderPod(t *testing.T, a *Agent) pod {
	t.Helper()
	data, err := a.StaticPod()
	if err != nil {
		t.Fatal(err)
	}
	var p pod
	if err := yaml.Unmarshal(data, &p); err != nil {
		t.Fatalf("%v\n%s", err, data)
	}
	return p
}

func TestAStaticPodSeesTheHostAndWritesTwoDirectories(t *testing.T) {
	p := renderPod(t, podAgent(t))
	s, c := p.Spec, p.Spec.Containers[0]

	expect.Equal(t, "namespace", p.Metadata.Namespace, "kube-system")
	expect.Equal(t, "hostNetwork", s.HostNetwork, true)
	expect.Equal(t, "hostPID", s.HostPID, true)
	expect.Equal(t, "priority class", s.PriorityClassName, "system-node-critical")
	expect.Equal(t, "operator of the toleration", s.Tolerations[0].Operator, "Exists")
	if got, want := s.TerminationGracePeriodSeconds, int(DefaultTimeout.Seconds()); got < want {
		t.Errorf("got a grace period of %d s, want at least %d s", got, want)
	}

	want := []string{
		"etcdha", "apiserver", "follow", "--file=" + followedFile, "--copies=/var/lib/etcdha-apiserver", "--listen=127.0.0.1:8383",
	}
	if c.Image != "registry.example.com/etcdha:v1" {
		t.Errorf("it runs %v in %s", c.Command, c.Image)
	} else if diff := cmp.Diff(want, c.Command); diff != "" {
		t.Errorf("command (-want +got):\n%s", diff)
	}

	get := c.LivenessProbe.HTTPGet
	expect.Equal(t, "scheme of the probe", get.Scheme, "HTTPS")
	expect.Equal(t, "host of the probe", get.Host, "127.0.0.1")
	expect.Equal(t, "port of the probe", get.Port, 8383)
	expect.Equal(t, "path of the probe", get.Path, "/healthz")

	security := c.SecurityContext
	expect.Equal(t, "readOnlyRootFilesystem", security.ReadOnlyRootFilesystem, true)
	expect.Equal(t, "allowPrivilegeEscalation", *security.AllowPrivilegeEscalation, false)
	expect.Equal(t, "dropped capabilities", security.Capabilities.Drop, []string{"ALL"})
	expect.Equal(t, "added capabilities", security.Capabilities.Add, nil)

	var mounts []string
	for i, m := range c.VolumeMounts {
		volume := s.Volumes[i]
		if volume.Name != m.Name || volume.HostPath.Path != m.MountPath {
			t.Errorf("%+v is mounted as %+v", volume, m)
		}
		mode := "rw"
		if m.ReadOnly {
			mode = "ro"
		}
		mounts = append(mounts, m.MountPath+" "+mode+" "+volume.HostPath.Type)
	}
	if want := []string{
		"/etc/kubernetes/manifests rw Directory", "/var/lib/etcdha-apiserver rw DirectoryOrCreate", "/etc/kubernetes/pki ro Directory",
	}; !slices.Equal(mounts, want) {
		t.Errorf("mounts: %q", mounts)
	}
}

// A container runtime looks for a command without a slash in the PATH of the pod. The image of etcdha has the
// binary in its root directory, other images in the usual directories.
func TestPodFindsItsBinary(t *testing.T) {
	dockerfile, err := os.ReadFile("../../deploy/Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	_, entrypoint, _ := strings.Cut(string(dockerfile), `ENTRYPOINT ["`)
	own, _, _ := strings.Cut(entrypoint, `"`)
	c := renderPod(t, podAgent(t)).Spec.Containers[0]
	if len(c.Env) != 1 || c.Env[0].Name != "PATH" {
		t.Fatalf("environment: %+v", c.Env)
	}
	dirs := filepath.SplitList(c.Env[0].Value)
	for _, binary := range []string{own, "/usr/local/bin/etcdha", "/usr/bin/etcdha", "/bin/etcdha"} {
		if path.Base(binary) != c.Command[0] || !slices.Contains(dirs, path.Dir(binary)) {
			t.Errorf("%s is not found as %s in %q", binary, c.Command[0], dirs)
		}
	}
}

// The manifest of the agent is in the same directory as that of the apiserver, and must not be found as one.
func TestAgentManifestIsNotAnApiserver(t *testing.T) {
	a := podAgent(t)
	data, err := a.StaticPod()
	if err != nil {
		t.Fatal(err)
	}
	files := a.FS.(fstest.MapFS)
	files["etc/kubernetes/manifests/etcdha-follow.yaml"] = &fstest.MapFile{Data: data}
	if _, err := etcdservers.Read(files, "/etc/kubernetes/manifests/etcdha-follow.yaml"); !errors.Is(err, etcdservers.ErrNotFound) {
		t.Errorf("Read: %v", err)
	}
	if found, err := etcdservers.Find(files); !slices.Equal(found, []string{followedFile}) {
		t.Errorf("Find: %v, %v", found, err)
	}
}

func TestOptionalMountsOfThePod(t *testing.T) {
	a := podAgent(t)
	a.FS.(fstest.MapFS)[followedFile[1:]].Sys = &syscall.Stat_t{Uid: 1000}
	a.Kubeconfig, a.Listen, a.Args = "/etc/kubernetes/admin.conf", "0.0.0.0:9000", []string{"--settle=1m0s"}

	p := renderPod(t, a)
	c := p.Spec.Containers[0]
	if add := c.SecurityContext.Capabilities.Add; !slices.Equal(add, []string{"CHOWN", "DAC_OVERRIDE", "FOWNER"}) {
		t.Errorf("capabilities: %v", add)
	}
	if !slices.Contains(c.Command, "--kubeconfig=/etc/kubernetes/admin.conf") || !slices.Contains(c.Command, "--settle=1m0s") {
		t.Errorf("it runs %v", c.Command)
	}
	if last := p.Spec.Volumes[len(p.Spec.Volumes)-1]; last.HostPath.Path != a.Kubeconfig || last.HostPath.Type != "File" {
		t.Errorf("volumes: %+v", p.Spec.Volumes)
	}
	if get := c.LivenessProbe.HTTPGet; get.Host != "127.0.0.1" || get.Port != 9000 {
		t.Errorf("probe: %+v", get)
	}

	a.Listen = ""
	if probe := renderPod(t, a).Spec.Containers[0].LivenessProbe; probe != nil {
		t.Errorf("probe: %+v", probe)
	}
}

func TestRefusedPods(t *testing.T) {
	for name, spoil := range map[string]func(*Agent){
		"container image":           func(a *Agent) { a.Image = "" },
		"not a static pod":          func(a *Agent) { a.File.Form = etcdservers.SystemdUnit },
		"not a file that starts an": func(a *Agent) { a.File.Form = etcdservers.KubeadmConfig },
		"to probe the pod":          func(a *Agent) { a.Listen = "unix:///run/etcdha.sock" },
		"is not host:port":          func(a *Agent) { a.Listen = "8383" },
	} {
		a := podAgent(t)
		spoil(a)
		if _, err := a.StaticPod(); !errors.Is(err, fail.ErrUsage) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestDirectories(t *testing.T) {
	got := directories([]string{"/etc/pki/etcd/ca.crt", "/etc/pki/ca.crt", "/etc/pki-2/a", "/etc/pki/ca.key", "/srv/x"})
	if want := []string{"/etc/pki", "/etc/pki-2", "/srv"}; !slices.Equal(got, want) {
		t.Errorf("directories: %v", got)
	}
}

// If the manifest is a symbolic link, its target is changed, so the pod mounts that directory.
func TestPodOfLinkedManifest(t *testing.T) {
	for _, link := range []string{"/srv/kube/apiserver.yaml", "../../../srv/kube/apiserver.yaml"} {
		a := linkedAgent(t, link)
		a.Timeout = 10 * time.Minute
		p := renderPod(t, a)
		mounts := make(map[string]string)
		for _, m := range p.Spec.Containers[0].VolumeMounts {
			mounts[m.MountPath] = map[bool]string{true: "ro", false: "rw"}[m.ReadOnly]
		}
		if mounts["/srv/kube"] != "rw" || mounts["/etc/kubernetes/manifests"] != "ro" {
			t.Errorf("%s: mounts: %v", link, mounts)
		}
		if c := p.Spec.Containers[0]; len(c.SecurityContext.Capabilities.Add) == 0 || !slices.Contains(c.Command, "--wait=10m0s") {
			t.Errorf("%s: container %+v", link, c)
		}
		// An agent that is stopped during a rewiring may wait for two restarts.
		if grace := p.Spec.TerminationGracePeriodSeconds; grace < 2*600 {
			t.Errorf("the grace period is %d s", grace)
		}
		if data, err := a.Unit(); err != nil || !strings.Contains(string(data), "\nReadWritePaths=/srv/kube\n") {
			t.Errorf("%v\n%s", err, data)
		}
	}
}

// linkedAgent returns the agent for a manifest that is a link to a file of another owner.
func linkedAgent(t *testing.T, link string) *Agent {
	t.Helper()
	files := newFollowed(t).files
	files["srv/kube/apiserver.yaml"] = files[followedFile[1:]]
	a := agentFor(t, files, "/srv/kube/apiserver.yaml")
	files["srv/kube/apiserver.yaml"].Sys = &syscall.Stat_t{Uid: 7}
	files[followedFile[1:]] = &fstest.MapFile{Data: []byte(link), Mode: fs.ModeSymlink, Sys: &syscall.Stat_t{}}
	a.File.Path, a.Follow = followedFile, followedFile
	return a
}
