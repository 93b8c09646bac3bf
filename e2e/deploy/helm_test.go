package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	configuration "github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

const chart = "../../deploy/helm/etcdha"

// configurations has the test data of package manifest: a stacked etcd, an external etcd, a fleet, and clusters that
// override defaults.
const configurations = "../../cronjobs/manifest/testdata/"

var allConfigurations = []string{"stacked", "external", "fleet", "overridden"}

// Helm renders the same objects as the commands, which render the chart without Helm.
func TestChartRendersWhatTheCommandsPrint_long(t *testing.T) {
	for name, with := range map[string]struct {
		config string
		args   []string // of etcdha
		values []string // of the chart
	}{
		"stacked":              {"stacked", []string{"daemon"}, nil},
		"stacked, CronJobs":    {"stacked", []string{"cronjob"}, []string{"kind=CronJob"}},
		"external, seen":       {"external", []string{"daemon", "--service-monitor"}, []string{"serviceMonitor=true"}},
		"external, CronJobs":   {"external", []string{"cronjob", "--db-size=3GiB"}, []string{"kind=CronJob", "dbSizeGiB=3"}},
		"fleet, CronJobs":      {"fleet", []string{"cronjob", "--name=fleet"}, []string{"name=fleet", "kind=CronJob"}},
		"overridden":           {"overridden", []string{"daemon"}, nil},
		"overridden, CronJobs": {"overridden", []string{"cronjob"}, []string{"kind=CronJob"}},
		"a claim": {
			"stacked", []string{"cronjob", "--pvc=backups", "--credentials-secret=s3"},
			[]string{"kind=CronJob", "storeVolumes.disk.persistentVolumeClaim.claimName=backups", "credentials.secret=s3"},
		},
		"NFS": {
			"stacked", []string{"daemon", "--nfs=192.0.2.30:/etcd"},
			[]string{"storeVolumes.disk.nfs.server=192.0.2.30", "storeVolumes.disk.nfs.path=/etcd"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			file := configurations + with.config + ".yaml"
			printed := e2etest.MustEtcdha(t, append([]string{
				with.args[0], "manifest", "--config=" + file, "--image=registry.example/etcdha:1.2.3", "--namespace=backups",
			}, with.args[1:]...)...)
			rendered := template(t, append([]string{"--set-file=config=" + file}, sets(with.values)...)...)
			want, got := objectsIn(t, printed), objectsIn(t, rendered)
			if len(want) == 0 {
				t.Error("the command prints no objects")
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("the objects differ (-command +chart):\n%s", diff)
			}
		})
	}
}

// A configuration as a map gives the same objects as the file.
func TestChartTakesAMap_long(t *testing.T) {
	for _, name := range allConfigurations {
		file := configurations + name + ".yaml"
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		values := filepath.Join(t.TempDir(), "values.yaml")
		indented := "config:\n  " + strings.ReplaceAll(string(text), "\n", "\n  ") + "\n"
		if err := os.WriteFile(values, []byte(indented), 0o600); err != nil {
			t.Fatal(err)
		}
		fromFile, fromMap := objectsIn(t, template(t, "--set-file=config="+file)), objectsIn(t, template(t, "--values="+values))
		if diff := cmp.Diff(config(t, fromFile), config(t, fromMap)); diff != "" {
			t.Errorf("%s: the configurations differ (-file +map):\n%s", name, diff)
		}
		delete(fromFile, configMap)
		delete(fromMap, configMap)
		if diff := cmp.Diff(fromFile, fromMap); diff != "" {
			t.Errorf("%s: the objects differ (-file +map):\n%s", name, diff)
		}
	}
}

// Helm reads off as the boolean false. It turns a job off in a map, in a file, and in the ConfigMap that
// etcdha reads.
func TestChartTurnsOffAJob_long(t *testing.T) {
	const text = `
stores: {s3: {url: "s3://backups/etcd"}}
defaults:
  stores: [s3]
  encryption: {recipients: [none]}
  jobs: {snapshot: {schedule: "0 * * * *"}, verify: {schedule: "0 3 * * 0"}}
clusters:
- name: production
  endpoints: ["https://192.0.2.21:2379"]
- name: staging
  endpoints: ["https://192.0.2.22:2379"]
  zones: {m1: "no"}
  jobs: {verify: {schedule: off}}
`

	dir := t.TempDir()
	file, values := filepath.Join(dir, "etcdha.yaml"), filepath.Join(dir, "values.yaml")
	e2etest.WriteFile(t, file, text)
	e2etest.WriteFile(t, values, "config:"+strings.ReplaceAll(text, "\n", "\n  ")+"\n")
	printed := objectsIn(t, e2etest.MustEtcdha(t, "cronjob", "manifest", "--config="+file,
		"--image=registry.example/etcdha:1.2.3", "--namespace=backups"))
	delete(printed, configMap)

	for how, arg := range map[string]string{"file": "--set-file=config=" + file, "map": "--values=" + values} {
		got := objectsIn(t, template(t, arg, "--set=kind=CronJob"))
		given := got[configMap].(map[string]any)["data"].(map[string]any)["config.yaml"].(string)
		delete(got, configMap)
		if diff := cmp.Diff(printed, got); diff != "" {
			t.Errorf("%s: the objects differ (-command +chart):\n%s", how, diff)
		}
		e2etest.WriteFile(t, filepath.Join(dir, "config.yaml"), given)
		f, err := configuration.Read(filepath.Join(dir, "config.yaml"), configuration.Options{})
		if err != nil {
			t.Fatalf("%s: %v\n%s", how, err, given)
		}
		t.Logf("%s: etcdha has read\n%s", how, given)
		expect.Equal(t, how+": jobs of production", len(f.Clusters[0].Jobs), 2)
		expect.Equal(t, how+": jobs of staging", len(f.Clusters[1].Jobs), 1)
		expect.Equal(t, how+": zone of m1", f.Clusters[1].Zones["m1"], "no")
	}
}

// The chart merges a section with that of the defaults, key by key. It never merges zones.
func TestChartMergesAnySection_long(t *testing.T) {
	values := filepath.Join(t.TempDir(), "values.yaml")
	e2etest.WriteFile(t, values, `
config:
  stores: {s3: {url: "s3://backups/etcd"}}
  defaults:
    stores: [s3]
    encryption: {recipients: [none]}
    zones: {m1: "${OLD_ZONE}"}
    tls: {caFile: secrets/shared/a, certFile: secrets/old/b, keyFile: secrets/shared/c}
    jobs: {snapshot: {schedule: "0 * * * *"}}
  clusters:
  - name: production
    endpoints: ["https://192.0.2.21:2379"]
    zones: {m2: b}
    tls: {certFile: secrets/own/b}
`)
	rendered := template(t, "--values="+values)
	for text, want := range map[string]bool{"name: shared\n": true, "name: own\n": true, "name: old\n": false, "key: OLD_ZONE\n": false} {
		if strings.Contains(rendered, text) != want {
			t.Errorf("contains %q: %t\n%s", text, !want, rendered)
		}
	}
}

// An existing ConfigMap is mounted instead of a new one.
func TestChartUsesAConfigMap_long(t *testing.T) {
	file := "--set-file=config=" + configurations + "external.yaml"
	own, given := objectsIn(t, template(t, file)), template(t, file, "--set=existingConfigMap=mine")
	if !strings.Contains(given, "name: mine\n") {
		t.Errorf("mine is not mounted:\n%s", given)
	}
	delete(own, configMap)
	if diff := cmp.Diff(own, objectsIn(t, strings.ReplaceAll(given, "name: mine\n", "name: etcdha\n"))); diff != "" {
		t.Errorf("more than the name differs (-want +got):\n%s", diff)
	}
}

// imageSet sets the image, which is required.
const imageSet = "--set=image.repository=registry.example/etcdha"

// Helm refuses unknown values and secrets in plain text. Package manifest tests what the templates refuse otherwise.
func TestChartRefuses_long(t *testing.T) {
	for name, with := range map[string]struct {
		args []string
		err  string
	}{
		"no configuration":   {nil, "no clusters; give a file by --set-file"},
		"no YAML":            {[]string{"--set=config=: ["}, "config: "},
		"the name of a file": {[]string{"--set=config=etcdha.yaml"}, "use --set-file config=etcdha.yaml"},
		"a key misspelt": {
			[]string{"--set-file=config=" + edited(t, "stacked", "verify: {schedule", "verify: {shedule")},
			"config.clusters[0].jobs.verify.shedule: unknown key; known keys: deadline, ",
		},
		"the same in a map": {[]string{"--set=config.defaults.jobs.verify.shedule=@daily"}, "config.defaults.jobs.verify.shedule: unknown key"},
		"a key missing":     {[]string{"--set-file=config=" + edited(t, "stacked", "endpoints:", "# ")}, "config.clusters[0].endpoints: missing"},
		"a text as list": {
			[]string{"--set-file=config=" + edited(t, "stacked", "[s3, disk]", "s3")},
			"config.clusters[0].stores: must be a list",
		},
		"a word as number": {[]string{"--set-file=config=" + edited(t, "stacked", "last: 3", "last: all")}, "keep.last: must be a whole number"},
		"no value":         {[]string{"--set-file=config=" + edited(t, "stacked", "/var/cache/etcdha", "")}, "config.spoolDir: no value"},
		"a tag as number": {
			[]string{"--set-file=config=" + configurations + "stacked.yaml", "--set-json=image.tag=1.10"},
			"image.tag is a number",
		},
		"two tags": {
			[]string{"--set-file=config=" + configurations + "stacked.yaml", "--set=image.repository=r/etcdha:1.2,image.tag=1.3"},
			"ends with :1.2, and image.tag is set as well",
		},
		"a ping's URL": {
			[]string{"--set-file=config=" + edited(t, "stacked", "jitter: 5m", "pingUrl: https://example.com/hunter2")},
			"snapshot.pingUrl is a secret in plain text",
		},
		"a value unknown": {[]string{"--set=replicas=3"}, "replicas"},
		"another kind":    {[]string{"--set=kind=StatefulSet"}, "kind"},
		"files of the node": {
			[]string{"--set-file=config=" + configurations + "stacked.yaml", "--set=kind=Deployment"},
			"a Deployment cannot use /etc/kubernetes of the node",
		},
		"a secret": {
			[]string{"--set-file=config=" + edited(t, "stacked", "${S3_SECRET_KEY}", "hunter2")},
			"stores.s3.secretKey is a secret in plain text",
		},
		"a webhook's URL": {
			[]string{"--set-file=config=" + edited(t, "stacked", "${ON_CALL_URL}", "https://example.com/hunter2")},
			"webhooks.url is a secret in plain text",
		},
		"a number as name": {
			[]string{"--set-file=config=" + edited(t, "stacked", "name: production", "name: 1e3"), "--set=kind=CronJob"},
			"does not read the cluster name 1000 as text; put the name in quotes",
		},
		"a login": {
			[]string{"--set-file=config=" + edited(t, "overridden", "headers: {", "headers: {Authorization: hunter2, ")},
			"webhooks.headers.Authorization is a secret in plain text",
		},
		"capture in CronJobs": {
			[]string{"--set-file=config=" + edited(t, "stacked", "name: production", "name: production\n    capture: true"), "--set=kind=CronJob"},
			"cluster production: CronJobs cannot capture changes",
		},
		"a store misspelt": {
			[]string{"--set-file=config=" + configurations + "stacked.yaml", "--set=storeVolumes.disc.persistentVolumeClaim.claimName=a"},
			"storeVolumes.disc: no cluster uses a directory store",
		},
	} {
		t.Run(name, func(t *testing.T) {
			stdout, stderr, code := e2etest.Run(t, e2etest.Tool("helm"), append([]string{"template", "etcdha", chart, imageSet}, with.args...)...)
			if code == 0 || !strings.Contains(stderr, with.err) {
				t.Errorf("exit %d, expected %q:\n%s%s", code, with.err, stdout, stderr)
			}
		})
	}
}

// Values of the chart that the commands have no flags for.
func TestOtherChartValues_long(t *testing.T) {
	rendered := template(t, "--set-file=config="+configurations+"external.yaml", "--set=priorityClassName=",
		"--set=image.pullSecrets={registry}", "--set=serviceMonitor=true", "--set=serviceMonitorLabels.release=prometheus")
	for text, want := range map[string]bool{
		"priorityClassName":                             false,
		"imagePullSecrets:\n        - name: registry\n": true,
		"    release: prometheus\n":                     true,
	} {
		if strings.Contains(rendered, text) != want {
			t.Errorf("contains %q: %t\n%s", text, !want, rendered)
		}
	}
}

func TestChartLints_long(t *testing.T) {
	for _, name := range allConfigurations {
		for _, kind := range []string{"", "CronJob"} {
			stdout := e2etest.MustRun(t, e2etest.Tool("helm"), "lint", "--strict", chart, imageSet,
				"--set-file=config="+configurations+name+".yaml", "--set=kind="+kind)
			if strings.Contains(stdout, "[WARNING]") || !strings.Contains(stdout, "0 chart(s) failed") {
				t.Errorf("%s %s:\n%s", name, kind, stdout)
			}
		}
	}
}

// The notes have the commands that create the Secrets.
func TestNotes_long(t *testing.T) {
	for _, name := range allConfigurations {
		file := configurations + name + ".yaml"
		notes := e2etest.MustRun(t, e2etest.Tool("helm"), "install", "etcdha", chart, imageSet,
			"--dry-run=client", "--namespace=kube-system", "--set-file=config="+file)
		_, commands, _ := e2etest.Run(t, e2etest.Tool("etcdha"), "daemon", "manifest", "--config="+file, "--image=registry.example/etcdha:1.2.3")
		if commands == "" {
			t.Errorf("%s: no commands", name)
		}
		for line := range strings.Lines(commands) {
			namesDirectory := strings.HasPrefix(line, "# To create the Secrets, run") // Helm gets only the text of the file
			if !namesDirectory && !strings.Contains(notes, line) {
				t.Errorf("%s: the notes do not have %q:\n%s", name, line, notes)
			}
		}
	}
}

const configMap = "ConfigMap etcdha"

// config parses the configuration in the ConfigMap.
func config(t *testing.T, objects map[string]any) (parsed any) {
	t.Helper()
	data := objects[configMap].(map[string]any)["data"].(map[string]any)
	if err := yaml.Unmarshal([]byte(data["config.yaml"].(string)), &parsed); err != nil {
		t.Fatal(err)
	}
	return parsed
}

// edited returns a copy of a configuration with a replaced text.
func edited(t *testing.T, name, old, new string) string {
	t.Helper()
	text, err := os.ReadFile(configurations + name + ".yaml")
	if err != nil {
		t.Fatal(err)
	}
	changed := strings.ReplaceAll(string(text), old, new)
	if changed == string(text) {
		t.Fatalf("%s has no %s", name, old)
	}
	file := filepath.Join(t.TempDir(), name+".yaml")
	if err := os.WriteFile(file, []byte(changed), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// template renders the chart with the image and the namespace of these tests.
func template(t *testing.T, args ...string) string {
	t.Helper()
	return e2etest.MustRun(t, e2etest.Tool("helm"), append([]string{
		"template", "etcdha", chart, "--namespace=backups", imageSet, "--set=image.tag=1.2.3",
	}, args...)...)
}

func sets(values []string) (args []string) {
	for _, v := range values {
		args = append(args, "--set="+v)
	}
	return args
}

// objectsIn parses a text with several documents, and returns the objects by kind and name.
func objectsIn(t *testing.T, text string) map[string]any {
	t.Helper()
	objects := map[string]any{}
	for document := range strings.SplitSeq("\n"+text, "\n---\n") {
		var o map[string]any
		if err := yaml.UnmarshalStrict([]byte(document+"\n"), &o); err != nil {
			t.Fatalf("%v:\n%s", err, document)
		}
		if len(o) == 0 {
			continue // comments
		}
		key := o["kind"].(string) + " " + o["metadata"].(map[string]any)["name"].(string)
		if objects[key] != nil {
			t.Errorf("duplicate %s", key)
		}
		objects[key] = o
	}
	return objects
}
