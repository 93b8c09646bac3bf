// Package manifest renders the Kubernetes objects for a configuration: a daemon as a
// DaemonSet or a Deployment, or a CronJob for each job.
//
// The templates of the Helm chart in deploy/helm have all rules for the objects. This package
// renders them without Helm.
//
// What always holds: the same input renders the same bytes, and no object contains a
// secret. A container has no capabilities, except to read the keys of an installer other than
// kubeadm. It can write only to its spool and to stores that
// are directories. It is root only if it uses files of the node, or shares a volume with a pod that does. It has no rights in
// Kubernetes, unless the job audit reads the Kubernetes in which it runs.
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

// Defaults of [Options].
const (
	DefaultName      = "etcdha"
	DefaultNamespace = "kube-system"
	DefaultDBSize    = etcdflags.DefaultQuota // in bytes
)

// Kind is what runs a daemon.
type Kind string

// Kinds. A DaemonSet is for a stacked etcd: one pod on each node of the control plane,
// in the network of the node. A Deployment is for an external etcd: two pods on any
// nodes, with all files from Secrets.
const (
	DaemonSet  Kind = "DaemonSet"
	Deployment Kind = "Deployment"
)

// cronJob is the value of the chart for [CronJobs].
const cronJob Kind = "CronJob"

// Options configure the rendered objects.
type Options struct {
	Name      string // of all objects; default [DefaultName]
	Namespace string // default [DefaultNamespace]
	Image     string // required; its entry point has to be etcdha
	// Kind of the daemon. "" means a DaemonSet if the configuration names files,
	// directories or a member of the node, and a Deployment otherwise.
	Kind Kind
	// DBSize is the size in bytes of the largest expected db. The memory of a container
	// depends on it. Default [DefaultDBSize].
	DBSize int64
	// ServiceMonitor adds a Service and a ServiceMonitor for the Prometheus operator.
	ServiceMonitor bool
	// CredentialsSecret names a Secret whose keys become variables of the containers, such as AWS_ACCESS_KEY_ID.
	CredentialsSecret string
	// CredentialsOptional lets the pods start without that Secret.
	CredentialsOptional bool
	// Claim names a PersistentVolumeClaim, and NFS an export as SERVER:/PATH. At most one may be set. The pods mount it
	// at the only store that is a directory.
	Claim, NFS string
	// Tolerations has further taints that the pods tolerate, each as KEY[=VALUE][:EFFECT], with commas between them.
	Tolerations string
	// OpenShift leaves the user and the groups of pods that are not root to OpenShift.
	OpenShift bool
	// TTLSecondsAfterFinished and FailedJobsHistoryLimit are those fields of a Job and a CronJob. nil means the default of the chart.
	TTLSecondsAfterFinished, FailedJobsHistoryLimit *int
}

// Daemon renders a daemon. text is the content of the file from which c was read. A configuration
// that cannot run in a pod is a usage error.
func Daemon(c *config.File, text []byte, o Options) (*Manifest, error) {
	if o.Kind != "" && o.Kind != DaemonSet && o.Kind != Deployment {
		return nil, fail.Usagef("invalid kind %q: must be %s or %s", o.Kind, DaemonSet, Deployment)
	}
	return render(c, text, o)
}

// CronJobs renders a CronJob for each job of each cluster. [Manifest.Prepare] warns of the jobs and settings that need
// a daemon. A schedule that a CronJob cannot have is a usage error.
func CronJobs(c *config.File, text []byte, o Options) (*Manifest, error) {
	o.Kind, o.ServiceMonitor = cronJob, false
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
	chart, err := newChart(o.Namespace, o.OpenShift, values)
	if err != nil {
		return nil, fmt.Errorf("render objects: %w", err)
	}
	m, err := chart.manifest()
	if err != nil {
		return nil, usage(err)
	}
	return m, nil
}

// values returns the values of the chart that differ from its defaults.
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

// check checks the options that Helm checks for the chart.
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

// checkName does not repeat an invalid name: the user may have given the secret itself.
func checkName(kind, name string) error {
	if !objectName.MatchString(name) {
		return fail.WithHint(fail.Usagef("invalid %s name", kind), "use lower-case letters, digits, hyphens and dots")
	}
	return nil
}
