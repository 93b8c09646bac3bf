package apiserver

import (
	"fmt"
	"net"
	"path"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/listen"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// StaticPod renders the agent as a static pod manifest. The pod shares the host's process and network namespaces. It
// can write to the manifest directory and the copies directory, and it can read the apiserver's certificates.
func (a *Agent) StaticPod() ([]byte, error) {
	if err := a.check(); err != nil {
		return nil, err
	}
	switch {
	case a.File.Form != etcdservers.StaticPod:
		return nil, fail.WithHint(fail.Usagef("the apiserver in %s is not a static pod, so an agent in a pod cannot restart it",
			a.File.Path), "--render systemd")
	case a.Image == "":
		return nil, fail.WithHint(fail.Usagef("a static pod needs an etcdha container image"), "--image IMAGE")
	case strings.HasPrefix(a.Listen, listen.UnixScheme):
		return nil, fail.Usagef("--listen %s: kubelet needs a host:port address to probe the pod", a.Listen)
	}

	container, err := a.container()
	if err != nil {
		return nil, err
	}
	volumes, mounts := a.volumes()
	container["volumeMounts"] = mounts

	manifest, err := staticpod.Render("etcdha-follow", nil, object{
		"containers":                    []object{container},
		"hostPID":                       true,
		"tolerations":                   []object{{"operator": "Exists"}},
		"terminationGracePeriodSeconds": int(a.stopGrace().Seconds()),
		"volumes":                       volumes,
	})
	if err != nil {
		return nil, fmt.Errorf("render the pod: %w", err)
	}
	return append([]byte("# Keeps the etcd servers of the kube-apiserver on this node in step with the members of etcd.\n"), manifest...), nil
}

// searchPath is the PATH in the agent's container. It is the container runtimes' default plus "/", where etcdha's image
// keeps the binary.
const searchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/"

type object = staticpod.Object

func (a *Agent) container() (object, error) {
	capabilities := object{"drop": []string{"ALL"}}
	if add := a.capabilities(); len(add) > 0 {
		capabilities["add"] = add
	}

	c := object{
		"name":    "etcdha-follow",
		"image":   a.Image,
		"command": a.command("etcdha"),
		"env":     []object{{"name": "PATH", "value": searchPath}},
		"resources": object{
			"requests": object{"cpu": "10m", "memory": "32Mi"},
			"limits":   object{"memory": "256Mi"},
		},
		"securityContext": object{
			"runAsUser": 0, "runAsGroup": 0,
			"allowPrivilegeEscalation": false,
			"readOnlyRootFilesystem":   true,
			"capabilities":             capabilities,
			// With SELinux, only a container of type spc_t may write the manifest.
			"seLinuxOptions": object{"type": "spc_t"},
		},
	}

	if a.Listen == "" {
		return c, nil
	}
	for probe, at := range map[string]string{"livenessProbe": "/healthz", "readinessProbe": "/readyz"} {
		get, err := a.probe(at)
		if err != nil {
			return nil, err
		}
		c[probe] = object{"httpGet": get, "periodSeconds": 10, "timeoutSeconds": 5, "failureThreshold": 3}
	}

	return c, nil
}

// probe returns the httpGet settings of a kubelet probe for the given URL path. kubelet does not verify the certificate.
func (a *Agent) probe(at string) (object, error) {
	host, port, err := net.SplitHostPort(a.Listen)
	number, portErr := strconv.ParseUint(port, 10, 16)
	if err != nil || portErr != nil || number == 0 {
		return nil, fail.WithHint(fail.Usagef("--listen %q is not host:port", a.Listen), "for example %s", DefaultListen)
	}

	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return object{"scheme": "HTTPS", "host": host, "port": number, "path": at}, nil
}

// volumes returns the pod's hostPath volumes and their mounts. Each volume is mounted at its host path, so that the
// paths in the apiserver's file are valid in the container.
func (a *Agent) volumes() (volumes, mounts []object) {
	add := func(name, at, kind string, writable bool) {
		volumes = append(volumes, object{"name": name, "hostPath": object{"path": at, "type": kind}})
		mount := object{"name": name, "mountPath": at}
		if !writable {
			mount["readOnly"] = true
		}
		mounts = append(mounts, mount)
	}

	manifests := path.Dir(a.File.Path)
	target := path.Dir(a.target())
	add("manifests", manifests, "Directory", manifests == target)
	if manifests != target { // the manifest is a symbolic link into another directory
		add("target", target, "Directory", true)
	}
	add("copies", a.Copies, "DirectoryOrCreate", true)

	for i, dir := range directories(a.credentials()) {
		add(fmt.Sprintf("certificates-%d", i), dir, "Directory", false)
	}
	if a.Kubeconfig != "" {
		add("kubeconfig", a.Kubeconfig, "File", false)
	}

	return volumes, mounts
}
