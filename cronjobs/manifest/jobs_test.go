package manifest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/manifest"
	"github.com/etcdha/etcdha/internal/footprint"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status/jobname"
)

// Each job that a CronJob can run has one, with its deadline and its memory. The other jobs are refused.
func TestCronJobsFollowTheTables(t *testing.T) {
	const gibibytes, members = 5, 1
	for _, name := range jobname.All {
		if name == jobname.VerifyForeign { // it needs a store of its own, and has no CronJob
			continue
		}
		file, text := written(t, fmt.Sprintf(`stores: {s3: {url: "s3://backups/etcd"}}
clusters:
- name: c
  endpoints: ["https://192.0.2.21:2379"]
  stores: [s3]
  keep: {daily: 14}
  rehearsal: {members: %d}
  jobs: {%s: {schedule: "@daily"}}
`, members, name))
		m, err := manifest.CronJobs(file, text, manifest.Options{Image: image, DBSize: gibibytes << 30})
		job := name.Traits()
		if !job.CronJob {
			if err == nil {
				t.Errorf("%s has a CronJob", name)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		memory := footprint.Run(gibibytes)
		switch name {
		case jobname.Rehearse:
			memory = footprint.Rehearsal(gibibytes, members)
		case jobname.Defrag:
			memory = footprint.Run(0)
		}
		cronJob := ofKind(t, objects(t, m), "CronJob")
		if got, want := at(cronJob, "spec", "jobTemplate", "spec", "activeDeadlineSeconds"), 2*job.Deadline.Seconds()+600; got != want {
			t.Errorf("%s ends after %v s, expected %v", name, got, want)
		}
		if got := at(pods(objects(t, m))[0], "containers", 0, "resources", "limits", "memory"); got != fmt.Sprintf("%dMi", memory) {
			t.Errorf("%s has %v, expected %d MiB", name, got, memory)
		}
	}
}

// After an outage or a change of the schedule, Kubernetes catches up on a backup, but not on last night's defragmentation.
func TestLateStarts(t *testing.T) {
	for job, want := range map[string]float64{"snapshot": 7 * 24 * 3600, "defrag": 3600} {
		file, text := written(t, fmt.Sprintf(`stores: {s3: {url: "s3://backups/etcd"}}
clusters: [{name: c, endpoints: ["https://192.0.2.21:2379"], stores: [s3], jobs: {%s: {schedule: "@daily"}}}]
`, job))
		m, err := manifest.CronJobs(file, text, manifest.Options{Image: image})
		if err != nil {
			t.Fatal(err)
		}

		if got := at(ofKind(t, objects(t, m), "CronJob"), "spec", "startingDeadlineSeconds"); got != want {
			t.Errorf("%s may start %v s late, want %v", job, got, want)
		}
	}
}

// A ConfigMap that kubectl apply cannot annotate comes with a warning and another command.
func TestLargeConfigurations(t *testing.T) {
	file, text := read(t, "testdata/fleet.yaml")
	for size, warned := range map[int]bool{200 << 10: false, 300 << 10: true} {
		padded := append([]byte(strings.Repeat("#", size)+"\n"), text...)
		m, err := manifest.Daemon(file, padded, manifest.Options{Image: image})
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(strings.Join(m.Prepare(), "\n"), "use kubectl apply --server-side"); got != warned {
			t.Errorf("%d bytes: warned: %t, expected %t", size, got, warned)
		}
	}
}

// Only pods that audit the Kubernetes in which they run have a token. Without such an audit, there is no role either.
func TestTokens(t *testing.T) {
	for audit, want := range map[string][2]string{
		"":                              {"[false]", "[false]"},
		"audit: {schedule: \"@daily\"}": {"[true]", "[false true]"},
		"audit: {schedule: \"@daily\"}}, audit: {kubeconfigFile: secrets/audit/kubeconfig": {"[false]", "[false false]"},
	} {
		file, text := written(t, fmt.Sprintf(`stores: {s3: {url: "s3://backups/etcd"}}
clusters:
- {name: c, endpoints: ["https://192.0.2.21:2379"], stores: [s3], jobs: {snapshot: {schedule: "@daily"}, %s}}
`, audit))
		for i, render := range []render{manifest.Daemon, manifest.CronJobs} {
			m, err := render(file, text, manifest.Options{Image: image})
			if err != nil {
				t.Fatal(err)
			}
			all := objects(t, m)
			var tokens []any
			for _, pod := range pods(all) {
				tokens = append(tokens, at(pod, "automountServiceAccountToken"))
			}
			role := slices.ContainsFunc(all, func(o map[string]any) bool { return o["kind"] == "ClusterRole" })
			if got := fmt.Sprint(tokens); got != want[i] || role != strings.Contains(got, "true") {
				t.Errorf("%q: tokens %s, expected %s; role: %t", audit, got, want[i], role)
			}
		}
	}
}

// The memory limit of a daemon has room for each capture. CronJobs warn unless the cluster turns the capture off.
func TestCapture(t *testing.T) {
	const yaml = `stores: {a: {url: "s3://backups/a"}, b: {url: "s3://backups/b"}}
defaults: {capture: true}
clusters: [{name: c, endpoints: ["https://192.0.2.21:2379"], stores: [a, b], jobs: {snapshot: {schedule: "@daily"}}%s}]
`
	for own, captures := range map[string]int64{"": 2, ", capture: [b]": 1, ", capture: false": 0, ", capture: []": 0} {
		file, text := written(t, fmt.Sprintf(yaml, own))
		m, err := manifest.Daemon(file, text, manifest.Options{Image: image})
		if err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf("%dMi", 65+4*footprint.Run(2)+64*captures)
		if got := at(pods(objects(t, m))[0], "containers", 0, "resources", "limits", "memory"); got != want {
			t.Errorf("%q: the limit is %v, expected %s", own, got, want)
		}
		_, warnings := podsAndWarnings(t, manifest.CronJobs, string(text), manifest.Options{})
		if strings.Contains(warnings, "capture:") != (captures > 0) {
			t.Errorf("%q: the warnings of CronJobs are %q", own, warnings)
		}
	}
}

// Released versions ignore every defrag job, so its schedule must not cost the CronJob of the backups.
func TestDefragWithTheScheduleOfADaemonIsIgnored(t *testing.T) {
	for _, schedule := range []string{"@every 168h", "0 30 1 * * 0"} {
		file, text := written(t, fmt.Sprintf(`stores: {s3: {url: "s3://backups/etcd"}}
clusters: [{name: c, endpoints: ["https://192.0.2.21:2379"], stores: [s3], jobs: {snapshot: {schedule: "@daily"}, defrag: {schedule: %q}}}]
`, schedule))

		m, err := manifest.CronJobs(file, text, manifest.Options{Image: image})

		expect.NoError(t, err)
		expect.Contains(t, m.Prepare(), "jobs.defrag: this job does not run")
		expect.Contains(t, objects(t, m), "--once=snapshot")
		expect.Omits(t, objects(t, m), "--once=defrag")
	}
}
