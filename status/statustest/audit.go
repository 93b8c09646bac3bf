package statustest

import (
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status"
)

// Audit returns the result of an audit without findings.
func Audit() *status.Audit {
	return &status.Audit{
		Summary: "3 control-plane nodes, stacked etcd with 3 voters, behind k8s-api.example.com:6443",
		Results: []status.AuditResult{
			{ID: "nodes-count", Title: "three or more control-plane nodes", Verdict: "ok"},
			{ID: "nodes-zones", Title: "every zone has fewer than half of the control-plane nodes", Verdict: "skipped",
				Note: "one building"},
			{ID: "api-endpoint", Title: "clients use an address that survives the loss of a node", Verdict: "ok"},
			{ID: "endpoint-health", Title: "the shared API address routes only to apiservers that are ready", Verdict: "not-checked",
				Note: "an apiserver that is down: all are ready, so the load balancer had nothing to leave out"},
			{ID: "etcd-quorum", Title: "etcd survives the failure of a member", Verdict: "ok"},
			{ID: "backup-locked", Title: "the newest backup is locked against deletion", Verdict: "ok"},
			{ID: "backup-rehearsed", Title: "a backup of the last 32 days was restored in a rehearsal", Verdict: "ok"},
		},
		Losses: []status.AuditLoss{
			loss("cp-1", "pauses 26s 2/3", "pauses 4s 2/3", "pauses 28s", "stays ok", "stays ok"),
			loss("cp-2", "pauses 26s 2/3", "stays ok 2/3", "stays ok", "pauses 24s", "stays ok"),
			loss("cp-3", "pauses 26s 2/3", "stays ok 2/3", "stays ok", "stays ok", "unknown ?"),
		},
	}
}

// loss returns the consequences of losing a node or zone. Each cost is "EFFECT TEXT" for one part of the control plane.
func loss(of string, costs ...string) status.AuditLoss {
	l := status.AuditLoss{Of: of}
	for i, part := range []string{"API", "etcd", "controllers", "scheduler", "backups"} {
		effect, text, _ := strings.Cut(costs[i], " ")
		l.Costs = append(l.Costs, status.AuditCost{Part: part, Effect: effect, Text: text})
	}
	return l
}

// auditFailed makes the last audit of c fail, with findings of each severity.
func auditFailed(c *status.Cluster) {
	job := c.Job("audit")
	const text = "kubelet on worker-2 uses https://10.0.0.11:6443, which reaches only the apiserver on cp-1"
	const remedy = "in /etc/kubernetes/kubelet.conf: server: https://k8s-api.example.com:6443"
	failed(job, status.KindOther, text+" (and 1 other failed check)", remedy)

	found := func(id string, f ...status.AuditFinding) {
		for i := range job.Last.Audit.Results {
			if r := &job.Last.Audit.Results[i]; r.ID == id {
				r.Verdict, r.Findings = f[0].Verdict, f
			}
		}
	}

	found("api-endpoint", status.AuditFinding{Verdict: "fail", Text: text, Remedy: remedy})
	found("backup-rehearsed", status.AuditFinding{
		Verdict: "fail", Text: "no backup was ever rehearsed", Remedy: "etcdha restore rehearse latest",
		Commands: []advice.Command{"etcdha restore rehearse latest"},
	})
	found("backup-locked", status.AuditFinding{Verdict: "warn", Text: "no lock is seen on the newest backup in s3://backups/etcd",
		Remedy: "add to the store URL: lock-mode=COMPLIANCE&lock-for=30d"})

	zone := loss("zone a", "stops STOPS", "stops STOPS", "stops STOPS", "stops STOPS", "stays ok")
	zone.Costs[1].Note = "1 of 3 voters is left, and it takes 2"
	job.Last.Audit.Losses = append(job.Last.Audit.Losses, zone)
}
