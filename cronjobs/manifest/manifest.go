// Package manifest renders the Kubernetes objects for a configuration: a daemon as a
// DaemonSet or a Deployment, or a CronJob for each job.
//
// The objects are defined entirely by the templates of the Helm chart in deploy/helm. This package renders the
// templates without Helm.
//
// These rules always hold:
//
//   - The same input renders the same bytes.
//   - No object contains a secret.
//   - A container has no capabilities, unless it must read the keys of an installer other than kubeadm.
//   - A container can write only to its spool and to directory stores.
//   - A container runs as root only if it uses files of the node, or shares a volume with a pod that does.
//   - A pod has no Kubernetes API permissions, unless the audit job checks the cluster that the pod runs in.
package manifest

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/footprint"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// Default values for [Options].
const (
	DefaultName      = "etcdha"
	DefaultNamespace = "kube-system"
	DefaultDBSize    = etcdflags.DefaultQuota // in bytes
)

// Kind is the kind of Kubernetes workload that runs the daemon.
type Kind string

// Workload kinds. A DaemonSet suits a stacked etcd: it runs one pod on each control-plane node, in the host network. A
// Deployment suits an external etcd: it runs two pods on any nodes, and takes all files from Secrets.
const (
	DaemonSet  Kind = "DaemonSet"
	Deployment Kind = "Deployment"
)

// cronJob is the chart's "kind" value that [CronJobs] uses.
const cronJob Kind = "CronJob"

// Options configure the rendered objects.
type Options struct {
	Name      string // name of all objects; defaults to [DefaultName]
	Namespace string // defaults to [DefaultNamespace]
	Image     string // required; the image's entry point must be etcdha

	// Kind selects the daemon's workload. The default is a DaemonSet if the configuration refers to files, directories
	// or an etcd member on the node, and a Deployment otherwise.
	Kind Kind

	// DBSize is the largest expected database size, in bytes. It determines how much memory the containers get. The
	// default is [DefaultDBSize].
	DBSize int64

	// ServiceMonitor adds a Service and a ServiceMonitor for the Prometheus operator.
	ServiceMonitor bool

	// CredentialsSecret names a Secret whose keys become environment variables of the containers, such as AWS_ACCESS_KEY_ID.
	CredentialsSecret string

	// CredentialsOptional lets the pods start even if CredentialsSecret does not exist.
	CredentialsOptional bool

	// Claim and NFS select a volume for the backups. Claim names a PersistentVolumeClaim, and NFS has the form
	// SERVER:/PATH. At most one may be set. The configuration must have exactly one directory store, where the pods
	// mount the volume.
	Claim, NFS string

	// Tolerations lists the additional taints that the pods tolerate. Each has the form KEY[=VALUE][:EFFECT].
	Tolerations []string

	// OpenShift lets OpenShift assign the user and group IDs of non-root pods.
	OpenShift bool

	// FoundFiles has the paths for which each preset, such as "kubeadm", stands on this host. Pods that back up a preset also mount
	// the directories of these paths, and start on a node that lacks them.
	FoundFiles map[string][]string

	// TTLSecondsAfterFinished and FailedJobsHistoryLimit set the Job and CronJob fields of the same names. If a field
	// is nil, the chart's default applies.
	TTLSecondsAfterFinished, FailedJobsHistoryLimit *int
}

// Daemon renders the Kubernetes objects that run the daemon. text is the content of the file that c was read from.
// Daemon returns a usage error if the configuration cannot run in a pod.
func Daemon(c *config.File, text []byte, o Options) (*Manifest, error) {
	if o.Kind != "" && o.Kind != DaemonSet && o.Kind != Deployment {
		return nil, fail.Usagef("invalid kind %q: must be %s or %s", o.Kind, DaemonSet, Deployment)
	}
	return render(c, text, o)
}

// CronJobs renders a CronJob for each job of each cluster. It returns a usage error if a CronJob cannot express a
// schedule. [Manifest.Prepare] returns warnings about jobs and settings that need a daemon.
func CronJobs(c *config.File, text []byte, o Options) (*Manifest, error) {
	o.Kind = cronJob
	o.ServiceMonitor = false
	return render(c, text, o)
}

func render(c *config.File, text []byte, o Options) (*Manifest, error) {
	o.Name = cmp.Or(o.Name, DefaultName)
	o.Namespace = cmp.Or(o.Namespace, DefaultNamespace)
	o.DBSize = cmp.Or(o.DBSize, DefaultDBSize)

	if err := o.check(); err != nil {
		return nil, err
	}
	for _, r := range c.References() {
		if r.Kind == config.Literal {
			return nil, fail.WithHint(fail.Usagef("%s:%d: %s is a secret in plain text, which would be exposed in a ConfigMap",
				c.Path, r.Line, r.Name),
				"use a variable, ${NAME}, or a file path: secrets/NAME/KEY refers to key KEY in Secret NAME")
		}
	}

	values, err := o.values(c, text)
	if err != nil {
		return nil, err
	}
	chart, err := newChart(o, values)
	if err != nil {
		return nil, fmt.Errorf("render objects: %w", err)
	}

	m, err := chart.manifest()
	if err != nil {
		return nil, renderError(err)
	}
	return m, nil
}

// values converts the options to Helm values, which override the chart's defaults.
func (o Options) values(c *config.File, text []byte) (map[string]any, error) {
	volumes, err := o.storeVolumes(c)
	if err != nil {
		return nil, err
	}
	tolerations, err := o.tolerations()
	if err != nil {
		return nil, err
	}

	values := map[string]any{
		"config": string(text), "name": o.Name, "kind": string(o.Kind), "serviceMonitor": o.ServiceMonitor,
		"dbSizeGiB": footprint.GiB(o.DBSize), "image": map[string]any{"repository": o.Image},
		"storeVolumes": volumes, "credentials": map[string]any{"secret": o.CredentialsSecret, "optional": o.CredentialsOptional},
		"tolerations": tolerations,
	}

	numbers := map[string]*int{"ttlSecondsAfterFinished": o.TTLSecondsAfterFinished, "failedJobsHistoryLimit": o.FailedJobsHistoryLimit}
	for _, name := range slices.Sorted(maps.Keys(numbers)) {
		switch n := numbers[name]; {
		case n == nil:
		case *n < 0 || *n > math.MaxInt32:
			return nil, fail.Usagef("%s must be between 0 and %d, got %d", name, math.MaxInt32, *n)
		default:
			values[name] = *n
		}
	}
	return values, nil
}

var namespace = regexp.MustCompile(`^[a-z]([-a-z0-9]*[a-z0-9])?$`)

// check validates the options that Helm would validate if it rendered the chart.
func (o Options) check() error {
	switch {
	case !namespace.MatchString(o.Namespace) || len(o.Namespace) > 63:
		return fail.Usagef("namespace %q: use at most 63 lower-case letters, digits and hyphens, beginning with a letter", o.Namespace)
	case o.Image == "":
		return fail.WithHint(fail.Usagef("no etcdha image was specified"), "--image IMAGE")
	case o.DBSize < 0:
		return fail.Usagef("the db size must not be negative")
	case o.CredentialsSecret != "":
		return checkName("Secret", o.CredentialsSecret)
	}
	return nil
}

var objectName = regexp.MustCompile(`^[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?$`)

// checkName validates the name of a Kubernetes object. The error does not quote the name, because the user may have
// passed a secret value by mistake.
func checkName(kind, name string) error {
	if !objectName.MatchString(name) {
		return fail.WithHint(fail.Usagef("invalid %s name", kind), "use lower-case letters, digits, hyphens and dots")
	}
	return nil
}
