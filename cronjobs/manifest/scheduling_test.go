package manifest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/manifest"
	"github.com/etcdha/etcdha/internal/fail"
)

const (
	rke2Config = `stores: {s3: {url: 's3://backups/etcd'}}
clusters:
- name: c
  endpoints: ['https://127.0.0.1:2379']
  stores: [s3]
  tls: {caFile: /var/lib/rancher/rke2/server/tls/etcd/server-ca.crt}
  jobs: {snapshot: {schedule: '@hourly'}}
`
	externalConfig = `stores: {s3: {url: 's3://backups/etcd'}}
clusters:
- {name: c, endpoints: ['https://192.0.2.21:2379'], stores: [s3], jobs: {snapshot: {schedule: '@hourly'}}}
`
)

// cronJobOf returns the only CronJob of a configuration, the specification of its pod, and the lines for the user.
func cronJobOf(t *testing.T, config string, o manifest.Options) (cronJob, pod any, lines string) {
	t.Helper()
	file, text := written(t, config)
	o.Image = image
	m, err := manifest.CronJobs(file, text, o)
	if err != nil {
		t.Fatal(err)
	}

	cronJob = ofKind(t, objects(t, m), "CronJob")
	return cronJob, at(cronJob, "spec", "jobTemplate", "spec", "template", "spec"), strings.Join(m.Prepare(), "\n")
}

func TestCronJobRunsOnTheServersOfRKE2(t *testing.T) {
	_, pod, _ := cronJobOf(t, rke2Config, manifest.Options{Tolerations: []string{"dedicated=etcd:NoSchedule", "", "example.com/team"}})

	var got []string
	for _, toleration := range at(pod, "tolerations").([]any) {
		got = append(got, fmt.Sprint(toleration))
	}
	want := []string{
		"map[key:node-role.kubernetes.io/control-plane operator:Exists]",
		"map[key:node-role.kubernetes.io/master operator:Exists]",
		"map[key:node-role.kubernetes.io/etcd operator:Exists]",
		"map[key:CriticalAddonsOnly operator:Exists]",
		"map[effect:NoSchedule key:dedicated operator:Equal value:etcd]",
		"map[key:example.com/team operator:Exists]",
	}
	if !slices.Equal(got, want) {
		t.Errorf("tolerations: %q", got)
	}

	nodes := at(pod, "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms")
	if key := at(nodes, 1, "matchExpressions", 0, "key"); key != "node-role.kubernetes.io/etcd" {
		t.Errorf("the pod cannot run on a server that has only etcd: %v", nodes)
	}
}

func TestInvalidOptionsOfJobs(t *testing.T) {
	file, text := written(t, externalConfig)
	for name, o := range map[string]manifest.Options{
		"no key":         {Tolerations: []string{":NoSchedule"}},
		"unknown effect": {Tolerations: []string{"dedicated:noschedule"}},
		"two taints":     {Tolerations: []string{"a=b c=d"}},
		"negative time":  {TTLSecondsAfterFinished: new(-1)},
	} {
		o.Image = image
		if _, err := manifest.CronJobs(file, text, o); !errors.Is(err, fail.ErrUsage) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFinishedJobsGoAway(t *testing.T) {
	for want, o := range map[string]manifest.Options{
		"86400 3":  {},
		"604800 0": {TTLSecondsAfterFinished: new(604800), FailedJobsHistoryLimit: new(0)},
	} {
		cronJob, _, _ := cronJobOf(t, externalConfig, o)
		ttl := at(cronJob, "spec", "jobTemplate", "spec", "ttlSecondsAfterFinished")
		if got := fmt.Sprint(ttl, at(cronJob, "spec", "failedJobsHistoryLimit")); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// OpenShift's constraint restricted-v2 refuses ids outside of the range of the namespace. In kube-system, it sets none, so the
// pod has to read its Secrets without a group.
func TestOpenShiftChoosesTheUser(t *testing.T) {
	_, pod, lines := cronJobOf(t, externalConfig, manifest.Options{OpenShift: true})
	if got := fmt.Sprint(at(pod, "securityContext")); got != "map[runAsNonRoot:true seccompProfile:map[type:RuntimeDefault]]" {
		t.Errorf("securityContext: %s", got)
	}
	if mode := at(pod, "volumes", 0, "projected", "defaultMode"); fmt.Sprint(mode) != fmt.Sprint(0o444) {
		t.Errorf("the mode of the Secrets is %v", mode)
	}
	if strings.Contains(lines, "privileged") {
		t.Errorf("a pod without rights needs no constraint:\n%s", lines)
	}

	_, _, lines = cronJobOf(t, rke2Config, manifest.Options{OpenShift: true})
	if !strings.Contains(lines, "oc -n kube-system adm policy add-scc-to-user privileged -z etcdha") {
		t.Errorf("a pod that uses its node gets no advice:\n%s", lines)
	}
}
