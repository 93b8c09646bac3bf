package deploy

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
)

// The chart refuses the unencrypted backups that the commands refuse, and no others.
func TestChartRefusesTheSameBuckets_long(t *testing.T) {
	stores := []string{"s3://backups/etcd", "azblob://backups/etcd?account=backups", "file:///var/backups/etcd", "${STORE}"}
	settings := []struct{ defaults, cluster string }{
		{"", "jobs: {snapshot: {schedule: '@hourly'}}"},
		{"", "jobs: {verify: {schedule: '@hourly'}}"},
		{"", "jobs: {verify: {schedule: '@hourly'}}, capture: true"},
		{"", "jobs: {verify: {schedule: '@hourly'}}, local: 'https://192.0.2.21:2379'"},
		{"jobs: {snapshot: {schedule: '@hourly'}}", "encryption: {recipients: [none]}"},
		{"encryption: {recipientsFiles: [secrets/keys/public]}", "jobs: {snapshot: {schedule: '@hourly'}}"},
		{"encryption: {recipients: [none]}", "jobs: {snapshot: {schedule: '@hourly'}}, encryption: {recipients: []}"},
	}

	refusals := 0
	for _, store := range stores {
		for _, s := range settings {
			file := filepath.Join(t.TempDir(), "config.yaml")
			text := fmt.Sprintf("stores: {main: {url: '%s'}}\ndefaults: {%s}\n"+
				"clusters: [{name: c, endpoints: ['https://192.0.2.21:2379'], stores: [main], %s}]\n", store, s.defaults, s.cluster)
			e2etest.WriteFile(t, file, text)

			_, ofCommand, _ := e2etest.Etcdha(t, "daemon", "manifest", "--config", file, "--image", "etcdha:1")
			_, ofChart, _ := e2etest.Run(t, e2etest.Tool("helm"), "template", "etcdha", chart, imageSet, "--set-file=config="+file)

			isRefused := strings.Contains(ofCommand, string(snapshot.NewKeyCommand))
			expect.Equal(t, "the chart refuses\n"+text+ofChart, strings.Contains(ofChart, string(snapshot.NewKeyCommand)), isRefused)
			if isRefused {
				refusals++
			}
		}
	}
	expect.Equal(t, "refusals", refusals, 8)
}
