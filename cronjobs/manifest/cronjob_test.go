package manifest_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/manifest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Names of CronJobs are short enough, valid in DNS, and unique for each cluster.
func TestCronJobNames(t *testing.T) {
	clusters := []string{
		"production", "production-eu", "Production", "PRODUCTION", "production.eu", "production_eu", "production-", "7",
		"a-cluster-with-a-name-that-is-longer-than-any-name-of-a-cronjob-may-be",
		"a-cluster-with-a-name-that-is-longer-than-any-name-of-a-cronjob-may-bee",
	}
	text := "stores: {s3: {url: 's3://backups/etcd'}}\ndefaults:\n  stores: [s3]\n  keep: {daily: 14}\n" +
		"  jobs: {snapshot: {schedule: '@hourly'}, verify: {schedule: '@weekly'}, verify-sample: " +
		"{schedule: '@daily'}, prune: {schedule: '@daily'}}\nclusters:\n"
	for _, c := range clusters {
		text += "- {name: '" + c + "', endpoints: ['https://192.0.2.21:2379']}\n"
	}
	file, raw := written(t, text)

	for _, name := range []string{"etcdha", "b", "the-name-of-an-installatn"} {
		m, err := manifest.CronJobs(file, raw, manifest.Options{Image: image, Name: name})
		if err != nil {
			t.Fatal(err)
		}

		seen := map[string]bool{}
		for _, o := range objects(t, m) {
			if o["kind"] != "CronJob" {
				continue
			}
			got := at(o, "metadata", "name").(string)
			if len(got) > 52 {
				t.Errorf("%q has %d characters, want at most 52", got, len(got))
			}
			if strings.Trim(got, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
				t.Errorf("got %q, want only lowercase letters, digits and hyphens", got)
			}
			expect.Omits(t, got, "--")
			if seen[got] {
				t.Errorf("two CronJobs have the name %q", got)
			}
			seen[got] = true
		}

		if want := 4 * len(clusters); len(seen) != want {
			t.Errorf("%d CronJobs, expected %d", len(seen), want)
		}
		if !seen[name+"-production-snapshot"] {
			t.Errorf("a valid name was changed: %v", slices.Sorted(maps.Keys(seen)))
		}
	}
}

// The configuration of a daemon can be used for CronJobs, which do not listen.
func TestCronJobsDoNotListen(t *testing.T) {
	for _, listen := range []string{"unix:///run/etcdha.sock", "192.0.2.21:2391"} {
		file, text := written(t, "server: {listen: '"+listen+"', tokenFile: secrets/a/b}\nstores: {s3: {url: 's3://backups/etcd'}}\n"+
			"clusters:\n- {name: c, endpoints: ['https://192.0.2.21:2379'], stores: [s3], jobs: {snapshot: {schedule: '@hourly'}}}\n")
		if _, err := manifest.CronJobs(file, text, manifest.Options{Image: image}); err != nil {
			t.Errorf("%s: %v", listen, err)
		}
	}
}
