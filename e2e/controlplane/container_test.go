//go:build linux

package controlplane

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// startsAgent starts the static pod that apiserver install prints: from the image of deploy/Dockerfile, which has the
// binary in its root directory, and from an image that has it in another directory.
func (h *host) startsAgent(t *testing.T) {
	h = h.in(t)
	rendered := h.etcdha(append([]string{"apiserver", "install", "--render=static-pod", "--image=" + image}, impatient...)...)
	p, err := parsePod(rendered.stdout)
	check(t, err)
	for _, v := range p.Spec.Volumes {
		h.hasVolume(v.HostPath.Path, v.HostPath.Type)
	}
	var env []string
	for _, e := range p.Spec.Containers[0].Env {
		env = append(env, e.Name+"="+e.Value)
	}
	for _, binary := range []string{"", "/usr/local/bin/etcdha"} {
		t.Run("binary "+cmp.Or(binary, "of the Dockerfile"), func(t *testing.T) {
			h := h.in(t)
			agent := h.startPod(p.Spec, env, binary)
			for name, probe := range map[string]probe{"liveness": p.Spec.Containers[0].LivenessProbe, "readiness": p.Spec.Containers[0].ReadinessProbe} {
				wait.Until(t, "the "+name+" probe passes", func(context.Context) error {
					if agent.ended() {
						t.Fatal(agent.wait())
					}
					return probe.passes(t, h)
				})
			}
			agent.signal(syscall.SIGTERM)
			agent.waitDone()
		})
	}
}

// hasVolume creates or checks a directory or file of the host, as kubelet does before it starts a pod.
func (h *host) hasVolume(name, kind string) {
	h.t.Helper()
	switch kind {
	case "DirectoryOrCreate":
		h.must("mkdir", "-p", name)
	case "File":
		h.must("test", "-f", name)
	default:
		h.must("test", "-d", name)
	}
}

// startPod starts the container of a pod with a real container runtime. The volumes are at the same paths of the host.
// binary is the place of etcdha in the image, "" for that of deploy/Dockerfile.
func (h *host) startPod(p podSpec, env []string, binary string) *command {
	h.t.Helper()
	root, entrypoint := layOutImage(h.t, binary)
	c := p.Containers[0]
	if !slices.Equal(c.SecurityContext.Capabilities.Drop, []string{"ALL"}) {
		h.t.Fatalf("%s has the default capabilities of the runtime", c.Name)
	}
	var capabilities []string
	for _, name := range c.SecurityContext.Capabilities.Add {
		capabilities = append(capabilities, "CAP_"+name)
	}
	user := cmp.Or(c.SecurityContext.RunAsUser, p.SecurityContext.RunAsUser)
	group := cmp.Or(c.SecurityContext.RunAsGroup, p.SecurityContext.RunAsGroup)
	if user == nil || group == nil {
		h.t.Fatal("the pod has no instance name")
	}
	config := object{
		"ociVersion": "1.0.2",
		"root":       object{"path": root, "readonly": c.SecurityContext.ReadOnlyRootFilesystem},
		"process": object{
			"args":            slices.Concat(orDefault(c.Command, entrypoint), c.Args),
			"env":             withPath(env),
			"cwd":             "/",
			"user":            object{"uid": *user, "gid": *group},
			"capabilities":    object{"bounding": capabilities, "permitted": capabilities, "effective": capabilities},
			"noNewPrivileges": c.SecurityContext.AllowPrivilegeEscalation != nil && !*c.SecurityContext.AllowPrivilegeEscalation,
		},
		"mounts": c.mounts(),
		"linux":  object{"namespaces": []object{{"type": "mount"}}},
	}
	data, err := json.Marshal(config)
	check(h.t, err)
	id := fmt.Sprintf("%s-%d", c.Name, commands.Add(1))
	bundle := filepath.Join(h.dir, id)
	check(h.t, os.Mkdir(bundle, 0o700))
	check(h.t, os.WriteFile(filepath.Join(bundle, "config.json"), data, 0o600))
	return h.start("crun", "--cgroup-manager=disabled", "--root="+h.dir+"/crun", "run", "--bundle="+bundle, id)
}

type object map[string]any

// withPath adds the search path of container runtimes, unless the pod has its own.
func withPath(env []string) []string {
	if slices.ContainsFunc(env, func(e string) bool { return strings.HasPrefix(e, "PATH=") }) {
		return env
	}
	return append([]string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}, env...)
}

func orDefault(words, otherwise []string) []string {
	if len(words) > 0 {
		return words
	}
	return otherwise
}

// mounts returns the mounts of the container, and those that every container gets from a node.
func (c container) mounts() []object {
	mounts := []object{
		{"destination": "/proc", "type": "proc", "source": "proc"},
		{"destination": "/dev", "type": "tmpfs", "source": "tmpfs", "options": []string{"nosuid", "mode=755", "size=65536k"}},
	}
	bind := func(name, mode string) {
		mounts = append(mounts, object{"destination": name, "type": "bind", "source": name, "options": []string{"rbind", "rprivate", mode}})
	}
	bind("/etc/hosts", "ro")
	bind("/etc/resolv.conf", "ro")
	for _, m := range c.VolumeMounts {
		mode := "rw"
		if m.ReadOnly {
			mode = "ro"
		}
		bind(m.MountPath, mode)
	}
	return mounts
}

var (
	entrypointLine = regexp.MustCompile(`(?m)^ENTRYPOINT (\[.*\])$`)
	binaryLine     = regexp.MustCompile(`(?m)^COPY --from=build \S+ (\S+)$`)
)

// layOutImage creates the root file system of the image as deploy/Dockerfile does, or with the binary in
// another place.
func layOutImage(t *testing.T, binary string) (root string, entrypoint []string) {
	t.Helper()
	file, err := os.ReadFile("../../deploy/Dockerfile")
	check(t, err)
	entry, place := entrypointLine.FindSubmatch(file), binaryLine.FindSubmatch(file)
	if entry == nil || place == nil {
		t.Fatal("deploy/Dockerfile has no ENTRYPOINT, or no binary")
	}
	check(t, json.Unmarshal(entry[1], &entrypoint))
	root = t.TempDir()
	for _, dir := range []string{"etc/ssl/certs", "tmp"} {
		check(t, os.MkdirAll(filepath.Join(root, dir), 0o755))
	}
	check(t, os.Chmod(filepath.Join(root, "tmp"), 0o777|os.ModeSticky))
	copyFile(t, tool("etcdha"), filepath.Join(root, strings.TrimPrefix(cmp.Or(binary, string(place[1])), "/")))
	return root, entrypoint
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(to), 0o755))
	source, err := os.Open(from)
	check(t, err)
	defer source.Close()
	target, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY, 0o755)
	check(t, err)
	_, err = io.Copy(target, source)
	check(t, err)
	check(t, target.Close())
}
