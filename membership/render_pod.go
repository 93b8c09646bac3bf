package membership

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/staticpod"
)

type object = staticpod.Object

const metricsPort = "2381"

// staticPod returns the member's static pod manifest. It matches kubeadm's manifest for stacked etcd, as `kubeadm
// upgrade` expects. See cmd/kubeadm/app/phases/etcd in Kubernetes.
func (n StartedMember) staticPod() (string, error) {
	if len(n.ClientURLs) == 0 || n.Version == "" {
		return "", fmt.Errorf("cannot generate the static pod for member %s: the leader did not report its version or client URLs", n.Name)
	}
	if !path.IsAbs(n.DataDir) {
		return "", fmt.Errorf("cannot generate the static pod for member %s: data directory %s must be an absolute path", n.Name, n.DataDir)
	}
	if n.WALDir != "" && path.Dir(n.WALDir) == "/" {
		return "", fmt.Errorf(
			"cannot generate the static pod for member %s: WAL directory %s must not be directly under /, because the pod has to mount its parent",
			n.Name, n.WALDir)
	}

	var volumes, mounts []object
	for _, d := range n.directories() {
		volumes = append(volumes, object{"name": d.name, "hostPath": object{"path": d.value, "type": "DirectoryOrCreate"}})
		mounts = append(mounts, object{"name": d.name, "mountPath": d.value})
	}
	container := n.container()
	container["volumeMounts"] = mounts

	text, err := staticpod.Render("etcd", object{"kubeadm.kubernetes.io/etcd.advertise-client-urls": n.ClientURLs[0]}, object{
		"containers": []object{container},
		"priority":   2000001000, // the value of the system-node-critical priority class
		"volumes":    volumes,
	})
	if err != nil {
		return "", fmt.Errorf("cannot generate the static pod for member %s: %w", n.Name, err)
	}

	return n.headerComment() + "# Compare the image and any custom flags with the manifest of another member.\n" + string(text), nil
}

// directories returns the host directories that the pod mounts, as pairs of volume name and path.
func (n StartedMember) directories() []flag {
	all := []flag{{"etcd-certs", pki}, {"etcd-data", n.DataDir}}
	if n.WALDir != "" {
		// Mount the WAL directory's parent. etcd replaces the WAL directory itself, which would fail if it were a mount
		// point.
		all = append(all, flag{"etcd-wal", path.Dir(n.WALDir)})
	}

	for _, name := range slices.Concat(forClients.names(), forPeers.names()) {
		file, _ := etcdflags.Value(n.flags(), name)
		dir := path.Dir(file)
		if path.IsAbs(file) && !slices.ContainsFunc(all, func(f flag) bool { return f.value == dir }) {
			all = append(all, flag{"etcd-" + name, dir})
		}
	}

	return all
}

// Image returns the container image of an etcd release. It does not use kubeadm's tags, such as 3.6.5-0, because they
// exist only for some releases.
func Image(version string) string { return "registry.k8s.io/etcd:v" + version }

func (n StartedMember) container() object {
	command := []string{"etcd"}
	flags := n.flags()
	for _, f := range n.podFlags() {
		if _, set := etcdflags.Value(n.Settings(), f.name); !set {
			flags = append(flags, f.String())
		}
	}
	for _, word := range flags {
		command = append(command, strings.ReplaceAll(word, "$(", "$$(")) // the kubelet expands $(VAR)
	}

	container := object{
		"name":            "etcd",
		"command":         command,
		"image":           cmp.Or(n.Image, Image(n.Version)),
		"imagePullPolicy": "IfNotPresent",
		"resources":       object{"requests": object{"cpu": "100m", "memory": "100Mi"}},
	}

	var env []object
	for _, v := range n.variables {
		name, value, _ := strings.Cut(v, "=")
		env = append(env, object{"name": name, "value": strings.ReplaceAll(value, "$(", "$$(")})
		container["env"] = env
	}

	live := "/livez"
	started := "/readyz"
	// etcd 3.5.11 introduced /livez and /readyz. For older versions, kubeadm sets no readiness probe.
	if n.isOlderThan("3.5.11") {
		live = "/health?exclude=NOSPACE&serializable=true"
		started = "/health?serializable=false"
	} else {
		container["readinessProbe"] = n.probe("/readyz", object{"failureThreshold": 3, "periodSeconds": 1})
	}
	container["livenessProbe"] = n.probe(live, object{"failureThreshold": 8, "initialDelaySeconds": 10, "periodSeconds": 10})
	container["startupProbe"] = n.probe(started, object{"failureThreshold": 24, "initialDelaySeconds": 10, "periodSeconds": 10})

	return container
}

// isOlderThan reports whether the member's etcd is older than the given version.
func (n StartedMember) isOlderThan(version string) bool {
	v, err := semver.NewVersion(n.Version)
	return err == nil && v.LessThan(*semver.New(version))
}

// podFlags returns the additional flags that kubeadm sets. Two of these flags were experimental before etcd 3.6.
func (n StartedMember) podFlags() []flag {
	flags := []flag{
		{"snapshot-count", "10000"},
		{"listen-metrics-urls", "http://" + net.JoinHostPort(n.loopback(), metricsPort)},
	}

	if n.isOlderThan("3.6.0") {
		return append(flags, flag{"experimental-initial-corrupt-check", "true"}, flag{"experimental-watch-progress-notify-interval", "5s"})
	}
	return append(flags, flag{"feature-gates", "InitialCorruptCheck=true"}, flag{"watch-progress-notify-interval", "5s"})
}

// probe returns an HTTP probe of the metrics listener, which needs no client certificate.
func (n StartedMember) probe(path string, probe object) object {
	host := n.loopback()
	port := metricsPort
	scheme := "http"
	if urls, set := etcdflags.Value(n.Settings(), "listen-metrics-urls"); set {
		first, _, _ := strings.Cut(urls, ",")
		if u, err := url.Parse(first); err == nil {
			host = cmp.Or(u.Hostname(), host)
			port = cmp.Or(u.Port(), port)
			scheme = u.Scheme
		}
	}

	number, _ := strconv.Atoi(port)
	probe["httpGet"] = object{"host": host, "path": path, "port": number, "scheme": strings.ToUpper(scheme)}
	probe["timeoutSeconds"] = 15
	return probe
}
