package manifest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cronjobs/manifest"
)

// podsAndWarnings renders a configuration.
func podsAndWarnings(t *testing.T, render render, text string, o manifest.Options) ([]any, string) {
	t.Helper()
	file, raw := written(t, text)
	o.Image = image
	m, err := render(file, raw, o)
	if err != nil {
		t.Fatal(err)
	}
	return pods(objects(t, m)), strings.Join(m.Prepare(), "\n")
}

// The job verify needs no file of the node, but has to read what the job snapshot wrote.
func TestPodsShareAVolumeAsOneUser(t *testing.T) {
	const text = `stores: {disk: {url: /backups}}
clusters:
- {name: c, endpoints: ['https://192.0.2.21:2379'], tls: {caFile: %s}, stores: [disk],
   jobs: {snapshot: {schedule: '@hourly'}, verify: {schedule: '@daily'}}}`
	for _, c := range []struct {
		caFile, kind string
		o            manifest.Options
		source       map[string]any
		user         float64
	}{
		{"/pki/ca.crt", "persistentVolumeClaim", manifest.Options{Claim: "123"}, map[string]any{"claimName": "123"}, 0},
		{"secrets/etcd/ca.crt", "nfs", manifest.Options{NFS: "[2001:db8::1]:/a"}, map[string]any{"server": "2001:db8::1", "path": "/a"}, 65532},
	} {
		jobs, warnings := podsAndWarnings(t, manifest.CronJobs, fmt.Sprintf(text, c.caFile), c.o)
		daemon, _ := podsAndWarnings(t, manifest.Daemon, fmt.Sprintf(text, c.caFile), c.o)
		for _, pod := range []any{jobs[0], jobs[1], daemon[0]} {
			mounts := at(pod, "containers", 0, "volumeMounts").([]any)
			got := []any{at(pod, "securityContext", "runAsUser"), at(pod, "volumes", 2, c.kind), mounts[len(mounts)-1]}
			want := []any{c.user, c.source, map[string]any{"name": "store-0", "mountPath": "/backups"}}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s (-want +got):\n%s", c.kind, diff)
			}
		}
		if !strings.Contains(warnings, fmt.Sprint("as user ", c.user)) || strings.Contains(warnings, "on each node") {
			t.Errorf("%s: the warnings are\n%s", c.kind, warnings)
		}
	}
}

func TestOnlyAStoreBehindAServiceDependsOnClusterDNS(t *testing.T) {
	const (
		text = `stores:
  a: {url: 's3://backups/a?endpoint=%s'}
  amazon: {url: 's3://backups/b'}
  address: {url: 's3://backups/c?endpoint=https://192.0.2.30'}
clusters:
- {name: c, endpoints: ['https://127.0.0.1:2379'], stores: [%s], jobs: {snapshot: {schedule: '@hourly'}}}`
		ofCluster, ofNode = "ClusterFirstWithHostNet", "Default"
	)
	for _, c := range []struct{ endpoint, stores, policy, warning string }{
		{"http://minio.storage.svc.cluster.local:9000", "a", ofCluster, "may go down with the cluster"},
		{"https%3A%2F%2Fminio.storage.svc%3A9000", "a, address", ofCluster, "cluster DNS to resolve minio.storage.svc"},
		{"http://minio.storage.svc", "a, amazon", ofNode, "store amazon must work without cluster DNS"},
		{"http://minio.storage.svc", "amazon", ofNode, ""},
		{"http://minio.storage:9000", "a", ofNode, "write NAME.NAMESPACE.svc"},
		{"https://s3.svc.example.com", "a", ofNode, ""},
	} {
		for _, render := range []render{manifest.Daemon, manifest.CronJobs} {
			all, warnings := podsAndWarnings(t, render, fmt.Sprintf(text, c.endpoint, c.stores), manifest.Options{})
			warnsAsWanted := strings.Contains(warnings, c.warning) && (warnings == "") == (c.warning == "")
			if policy := at(all[0], "dnsPolicy"); policy != c.policy || !warnsAsWanted {
				t.Errorf("%+v: the policy is %v, and the warnings are\n%s", c, policy, warnings)
			}
		}
	}
}

func TestAlertsAndMembersDoNotDependOnClusterDNS(t *testing.T) {
	const text = `stores: {a: {url: 's3://backups/a?endpoint=http://minio.storage.svc'}}
clusters:
- {name: c, endpoints: ['https://127.0.0.1:2379', 'https://%s:2379'], stores: [a], jobs: {snapshot: {schedule: '@hourly'}}}
%s`
	for _, c := range []struct{ host, more, policy, warning string }{
		{"192.0.2.21", "webhooks: [{name: a, urlFile: secrets/a/url}]", "Default", "because webhooks must work without cluster DNS"},
		{"etcd.example.com", "", "Default", "because the endpoints of cluster c must work"},
		{"${HOST}", "", "Default", "because the endpoints of cluster c must work"},
		{"[2001:db8::1]", "", "ClusterFirstWithHostNet", "use cluster DNS"},
	} {
		for _, render := range []render{manifest.Daemon, manifest.CronJobs} {
			all, warnings := podsAndWarnings(t, render, fmt.Sprintf(text, c.host, c.more), manifest.Options{})
			if policy := at(all[0], "dnsPolicy"); policy != c.policy || !strings.Contains(warnings, c.warning) {
				t.Errorf("%+v: the policy is %v, and the warnings are\n%s", c, policy, warnings)
			}
		}
	}
}

func TestCronJobsListWhatNeedsADaemon(t *testing.T) {
	const text = `server: {listen: '127.0.0.1:2391'}
stores: {s3: {url: 's3://backups/etcd'}}
defaults: {capture: [s3]}
clusters:
- {name: c, endpoints: ['https://192.0.2.21:2379'], stores: [s3],
   jobs: {snapshot: {schedule: '@hourly', jitter: 5m}, health: {schedule: '@every 1m'}}}`
	_, warnings := podsAndWarnings(t, manifest.CronJobs, text, manifest.Options{})
	for _, setting := range []string{"server", "capture", "jitter", "jobs.health"} {
		if !strings.Contains(warnings, "\n#   "+setting+": ") {
			t.Errorf("no warning about %s:\n%s", setting, warnings)
		}
	}
	if _, warnings := podsAndWarnings(t, manifest.Daemon, text, manifest.Options{}); warnings != "" {
		t.Errorf("a daemon has the warnings\n%s", warnings)
	}
}
