package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

const failureCodes = "Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"

// etcdAlerts is the alert of etcd's own rules that counts failed requests, in both severities, from
// https://github.com/etcd-io/etcd/blob/main/contrib/mixin/alerts/alerts.libsonnet.
const etcdAlerts = `
groups:
- name: etcd
  rules:
  - alert: etcdHighNumberOfFailedGRPCRequests
    expr: |
      100 * sum(rate(grpc_server_handled_total{job=~".*etcd.*", grpc_code=~"` + failureCodes + `"}[5m])) ` +
	`without (grpc_type, grpc_code)
        /
      sum(rate(grpc_server_handled_total{job=~".*etcd.*"}[5m])) without (grpc_type, grpc_code)
        > 1
    for: 10m
    labels: {severity: warning}
  - alert: etcdHighNumberOfFailedGRPCRequests
    expr: |
      100 * sum(rate(grpc_server_handled_total{job=~".*etcd.*", grpc_code=~"` + failureCodes + `"}[5m])) ` +
	`without (grpc_type, grpc_code)
        /
      sum(rate(grpc_server_handled_total{job=~".*etcd.*"}[5m])) without (grpc_type, grpc_code)
        > 5
    for: 5m
    labels: {severity: critical}
`

// A copied db file leaves one failed request in the member's metrics. The alert fires if two of them are less than five
// minutes apart. The daemon streams by default if its schedule has less than ten minutes between two snapshots, because a
// run can be late.
func TestCopiesRaiseNoAlertOfEtcd_long(t *testing.T) {
	rules := filepath.Join(t.TempDir(), "etcd.rules.yaml")
	if err := os.WriteFile(rules, []byte(etcdAlerts), 0o600); err != nil {
		t.Fatal(err)
	}

	var situations []situation
	for minutes, fires := range map[int]bool{1: true, 4: true, 5: true, 10: false, 15: false, 60: false} {
		one := situation{
			Name:     fmt.Sprintf("every %d minutes", minutes),
			Interval: "30s",
			Input: []series{{
				`grpc_server_handled_total{job="etcd",instance="m1",grpc_service="etcdserverpb.Maintenance",` +
					`grpc_method="Snapshot",grpc_type="server_stream",grpc_code="Unknown"}`,
				failedEvery(minutes),
			}},
		}
		want := []sample{}
		if fires {
			want = append(want, sample{"{}", 1})
		}
		one.Checks = []check{{`count(max_over_time(ALERTS{alertstate="firing"}[3h])) > bool 0`, "3h", want}}
		situations = append(situations, one)
	}

	data, err := yaml.Marshal(map[string]any{"rule_files": []string{rules}, "evaluation_interval": "30s", "tests": situations})
	if err != nil {
		t.Fatal(err)
	}
	tests := filepath.Join(t.TempDir(), "tests.yaml")
	if err := os.WriteFile(tests, data, 0o600); err != nil {
		t.Fatal(err)
	}

	e2etest.MustRun(t, e2etest.Tool("promtool"), "test", "rules", tests)
}

// failedEvery is a counter over three hours, scraped twice a minute. Every second run is late by half a minute.
func failedEvery(minutes int) string {
	var values strings.Builder
	for i := range 3*60*2 + 1 {
		runs := i / (2 * minutes)
		if i%(2*minutes) == 0 && runs%2 == 1 {
			runs--
		}
		fmt.Fprintf(&values, "%d ", runs)
	}
	return values.String()
}
