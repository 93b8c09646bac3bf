package config

import (
	"fmt"

	"github.com/etcdha/etcdha/status/jobname"
)

// Audit configures the audit job.
type Audit struct {
	// Kubeconfig is the path of a kubeconfig file. If it is empty, the job audits the Kubernetes cluster that the daemon runs in.
	Kubeconfig string

	// Skip maps the ID of each skipped check to the reason for skipping it.
	Skip map[string]string
}

func (a *Audit) shape() *shape {
	return &shape{"audit", []key{
		file("kubeconfigFile", &a.Kubeconfig),
		textsByName("skip", &a.Skip, func(r *reader, id string, reason value) {
			if !reason.given() {
				r.reject(reason, "a reason is required to skip this check", "add a reason, as in "+id+`: "we have only one rack"`)
			}
		}),
	}}
}

// checkAudits reports an error if more than one audit job would check the Kubernetes cluster that the daemon runs in.
func (r *reader) checkAudits(all []Cluster) {
	var first string
	for _, c := range all {
		switch {
		case !c.Has(jobname.Audit) || c.Audit.Kubeconfig != "":
		case first != "":
			r.fail(c.Line,
				fmt.Sprintf("the audit jobs of clusters %s and %s would both check the Kubernetes cluster in which the daemon runs",
					first, c.Name),
				"set audit.kubeconfigFile, or set the audit job's schedule to off")
		default:
			first = c.Name
		}
	}
}
