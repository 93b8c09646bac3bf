//go:build linux

package nodes

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
)

// cronJobStore has the flags with which the node reads the store of testdata/cronjobs.yaml.
const cronJobStore = " --store /var/backups/etcd --cluster production " +
	"--verify-key secrets/signing/verify.pem --identity secrets/age/identity.txt"

// runsCronJobs runs each job in the pod of its CronJob, which has only the keys of that job. The printed commands make the Secrets.
func (o operator) runsCronJobs() {
	o.t.Helper()
	o.configures("cronjobs.yaml")
	o.makesAgeKeys("secrets/age")
	o.write(o.dir+"/etcdha.env", "ON_CALL_URL=https://127.0.0.1:9/on-call\n")
	o.types(`mkdir -p -m 0700 /var/backups/etcd secrets/signing
openssl genpkey -algorithm ed25519 -out secrets/signing/sign.pem
openssl pkey -in secrets/signing/sign.pem -pubout -out secrets/signing/verify.pem`)
	o.types(o.types("etcdha cronjob manifest --config etcdha.yaml --image IMAGE 2>&1 >/dev/null"))

	o.sees(o.manual("Run a configuration file as CronJobs")[0], "etcdha-production-rehearse")
	for _, job := range []string{"snapshot", "verify-sample", "verify", "rehearse", "prune", "defrag"} {
		o.runsJob("production-"+job, job)
		if records := o.records(job); len(records) != 1 || !records[0].Passed {
			o.t.Fatalf("the job %s has left %+v", job, records)
		}
	}
	o.sees("kubectl -n kube-system logs job/snapshot", "in disk, verified")
	o.types("etcdha snapshot verify latest-rehearsed" + cronJobStore)
	o.keepsItsKeys()
	o.auditsInAPod()
	o.removesCronJobs()
}

func (o operator) removesCronJobs() {
	o.t.Helper()
	o.types(
		"kubectl -n kube-system delete cronjobs,configmaps,serviceaccounts,clusterroles,clusterrolebindings -l app.kubernetes.io/name=etcdha")
}

// runsJob makes a Job of a CronJob, and waits until it has succeeded or failed.
func (o operator) runsJob(cronJob, name string) {
	o.t.Helper()
	o.types(fmt.Sprintf("kubectl -n kube-system create job --from=cronjob/etcdha-%s %s", cronJob, name))
	o.cluster.until("the Job "+name+" has ended", func() error {
		return o.prints("kubectl -n kube-system wait --timeout=60s --for=jsonpath='{.status.conditions[0].status}'=True job/" + name)
	})
}

// records returns the records of a job in the store, the oldest first.
func (o operator) records(job string) []status.Record {
	o.t.Helper()
	names, err := filepath.Glob(o.disk("/var/backups/etcd/production/jobs/" + job + "/*.json"))
	expect.NoError(o.t, err)
	records := make([]status.Record, len(names))
	for i, name := range names {
		text, err := os.ReadFile(name)
		expect.NoError(o.t, err)
		expect.NoError(o.t, json.Unmarshal(text, &records[i]))
	}
	return records
}

// keepsItsKeys checks that the backup of the pod, and one that is taken on the host, have what kubeadm's documentation copies to
// other hosts.
func (o operator) keepsItsKeys() {
	o.t.Helper()
	var kept []string
	for _, name := range []string{
		"ca.crt", "ca.key", "sa.pub", "sa.key", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key",
	} {
		kept = append(kept, "same  /etc/kubernetes/pki/"+name+"\n")
	}
	o.sees("etcdha restore files latest"+cronJobStore, kept...)
	o.sees(`etcdha snapshot save --store /var/backups/by-hand --recipients-file secrets/age/recipients.txt
etcdha restore files latest --store /var/backups/by-hand --identity secrets/age/identity.txt`, kept...)
}

// auditsInAPod checks that the job audit, with the token and the role of its pod, finds what the command finds on the host. The
// control plane can change between the two, so they are compared until they agree.
func (o operator) auditsInAPod() {
	o.t.Helper()
	runs := 0
	o.cluster.until("the audits in a pod and on the host agree", func() error {
		runs++
		o.runsJob("production-audit", fmt.Sprint("audit-", runs))
		records := o.records("audit")
		if len(records) != runs || records[runs-1].Audit == nil {
			o.t.Fatalf("after %d runs, the job audit has left %+v", runs, records)
		}
		var onHost struct {
			Results []struct{ ID, Verdict string }
		}
		expect.NoError(o.t, json.Unmarshal([]byte(o.types("etcdha audit -w json"+cronJobStore)), &onHost))
		verdicts := map[string]string{}
		for _, r := range onHost.Results {
			verdicts[r.ID] = r.Verdict
		}
		// The pod does not see /etc/kubernetes.
		verdicts["client-certificates"], verdicts["ca-certificates"] = "not-checked", "not-checked"
		var differences []error
		for _, r := range records[runs-1].Audit.Results {
			if r.ID == "upgrade-v2-keys" && r.Verdict == "not-checked" {
				continue // with etcd 3.5, it needs the data directory, which the pod does not mount
			}
			if r.Verdict != verdicts[r.ID] && r.ID != "etcd-disks" { // on a busy machine, some writes are slow
				differences = append(differences, fmt.Errorf("%s should be %s, and the pod has %+v", r.ID, verdicts[r.ID], r))
			}
		}
		return errors.Join(differences...)
	})
}
