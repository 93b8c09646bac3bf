package deploy

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

const everyValue = "--values=../../deploy/helm/testdata/every-value.yaml"

// field returns a field of an object as JSON. A number in the path is the first item of a list.
func field(t *testing.T, o any, path string) string {
	t.Helper()
	for name := range strings.FieldsSeq(path) {
		if list, ok := o.([]any); ok && name == "0" {
			o = list[0]
		} else {
			section, _ := o.(map[string]any)
			o = section[name]
		}
	}
	data, err := json.Marshal(o)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// The values that most charts have reach the pods of each kind, and change no selector.
func TestChartValues_long(t *testing.T) {
	for _, form := range []struct{ config, object, pod string }{
		{"stacked", "DaemonSet etcdha", "spec template"},
		{"external", "Deployment etcdha", "spec template"},
		{"stacked", "CronJob etcdha-production-prune", "spec jobTemplate spec template"},
	} {
		kind, _, _ := strings.Cut(form.object, " ")
		args := []string{
			everyValue,
			"--set-file=config=" + configurations + form.config + ".yaml",
			"--set=kind=" + kind,
			"--set=serviceMonitor=false,prometheusRule=false,dashboard=false",
		}
		e2etest.MustRun(t, e2etest.Tool("helm"), append([]string{"lint", "--strict", chart}, args...)...)
		objects := objectsIn(t, e2etest.MustRun(t, e2etest.Tool("helm"), append([]string{"template", "etcdha", chart}, args...)...))
		for name, o := range objects {
			if got := field(t, o, "metadata labels team") + field(t, o, "metadata annotations example.com/owner"); got != `"platform""platform"` {
				t.Errorf("%s has %s", name, field(t, o, "metadata"))
			}
		}
		if got := field(t, objects[form.object], "spec selector"); strings.Contains(got, "team") {
			t.Errorf("%s selects %s", kind, got)
		}
		for path, want := range map[string]string{
			"metadata labels":                      `"app.kubernetes.io/name":"etcdha","azure.workload.identity/use":"true"`,
			"metadata annotations":                 `"sidecar.istio.io/inject":"false"`,
			"spec nodeSelector":                    `{"kubernetes.io/os":"linux"}`,
			"spec affinity podAntiAffinity":        `"importer"`,
			"spec tolerations":                     `"key":"dedicated"`,
			"spec securityContext":                 `"supplementalGroups":[1000680000]`,
			"spec priorityClassName":               "system-node-critical",
			"spec containers 0 image":              `"registry.example:5000/etcdha:1.2.3"`,
			"spec containers 0 imagePullPolicy":    "Always",
			"spec containers 0 env":                `{"name":"ETCDHA_LOG_FORMAT","value":"json"}`,
			"spec containers 0 resources limits":   `{"cpu":2,"memory":"`,
			"spec containers 0 resources requests": `{"memory":"`,
		} {
			if got := field(t, objects[form.object], form.pod+" "+path); !strings.Contains(got, want) {
				t.Errorf("%s: %s is %s, want %s", kind, path, got, want)
			}
		}
		if pinned := field(t, objects[form.object], form.pod+" spec affinity nodeAffinity") != "null"; pinned != (form.config == "stacked") {
			t.Errorf("%s runs only on the control plane: %t", kind, pinned)
		}
	}
}

// The chart leaves the user to OpenShift, and the values of finished Jobs reach the CronJobs.
func TestChartUserAndFinishedJobs_long(t *testing.T) {
	const (
		security = "spec jobTemplate spec template spec securityContext "
		ttl      = "spec jobTemplate spec ttlSecondsAfterFinished"
	)
	for _, c := range []struct{ flag, path, want string }{
		{"--set=kind=CronJob", security + "runAsUser", "65532"},
		{"--api-versions=security.openshift.io/v1", security + "runAsUser", "null"},
		{"--api-versions=security.openshift.io/v1", security + "fsGroup", "null"},
		{"--set=podSecurityContext.runAsUser=1000680000", security + "runAsUser", "1000680000"},
		{"--set=podSecurityContext.runAsUser=null", security + "runAsUser", "null"},
		{everyValue, ttl, "31536000"},
		{everyValue, "spec failedJobsHistoryLimit", "0"},
		{"--set=ttlSecondsAfterFinished=null", ttl, "null"},
	} {
		rendered := e2etest.MustRun(t, e2etest.Tool("helm"), "template", "etcdha", chart, c.flag,
			"--set-file=config="+configurations+"external.yaml", "--set=kind=CronJob,image.repository=r/etcdha",
			"--set=serviceMonitor=false,prometheusRule=false,dashboard=false")
		if got := field(t, objectsIn(t, rendered)["CronJob etcdha-staging-snapshot"], c.path); got != c.want {
			t.Errorf("with %s, %s is %s, want %s", c.flag, c.path, got, c.want)
		}
	}
}

func TestChartImages_long(t *testing.T) {
	var version struct {
		AppVersion string `yaml:"appVersion"`
	}
	decode(t, chart+"/Chart.yaml", &version)
	digest := "sha256:" + strings.Repeat("0", 64)
	for values, want := range map[string]string{
		"image.repository=r:5000/etcdha":                                 "r:5000/etcdha:" + version.AppVersion,
		"image.repository=r:5000/etcdha,image.tag=1.2":                   "r:5000/etcdha:1.2",
		"image.repository=r/etcdha,image.tag=20261222":                   "r/etcdha:20261222",
		"image.repository=r/etcdha:1.2":                                  "r/etcdha:1.2",
		"image.repository=r/etcdha@" + digest:                            "r/etcdha@" + digest,
		"image.repository=r/etcdha:1.2,image.digest=" + digest:           "r/etcdha:1.2@" + digest,
		"image.repository=r/etcdha,image.tag=1.2,image.digest=" + digest: "r/etcdha@" + digest,
	} {
		rendered := e2etest.MustRun(t, e2etest.Tool("helm"), "template", "etcdha", chart,
			"--set-file=config="+configurations+"external.yaml", "--set="+values)
		if !strings.Contains(rendered, `image: "`+want+`"`) {
			t.Errorf("%s does not give %s", values, want)
		}
	}
}

// A variable that extraEnv sets is not taken from the Secret of the chart.
func TestChartVariableOfTheUser_long(t *testing.T) {
	rendered := template(t, "--set-file=config="+configurations+"stacked.yaml",
		"--set=extraEnv[0].name=ON_CALL_URL,extraEnv[0].value=https://example.com")
	if strings.Count(rendered, "name: ON_CALL_URL") != 1 || strings.Contains(rendered, "key: ON_CALL_URL") {
		t.Error(rendered)
	}
}

// The PrometheusRule has the tested rules, and the ConfigMap the tested dashboard.
func TestChartMonitoring_long(t *testing.T) {
	objects := objectsIn(t, template(t, "--set-file=config="+configurations+"external.yaml", "--set=prometheusRule=true,dashboard=true"))
	for file, got := range map[string]string{
		rulesFile:     field(t, objects["PrometheusRule etcdha"], "spec"),
		dashboardFile: objects["ConfigMap etcdha-dashboard"].(map[string]any)["data"].(map[string]any)["etcdha.json"].(string),
	} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var want, have any
		if err := errors.Join(yaml.Unmarshal(text, &want), json.Unmarshal([]byte(got), &have)); err != nil {
			t.Errorf("%s became %s: %v", file, got, err)
		} else if diff := cmp.Diff(want, have); diff != "" {
			t.Errorf("%s differs in the chart (-want +got):\n%s", file, diff)
		}
	}
}
