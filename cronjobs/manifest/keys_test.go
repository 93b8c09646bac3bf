package manifest_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/manifest"
	"github.com/etcdha/etcdha/status/jobname"
)

// given returns the variables, the keys of Secrets and the paths of the node that a pod can read, sorted.
func given(pod any) (all []string) {
	env, _ := at(pod, "containers", 0, "env").([]any)
	for _, e := range env {
		if at(e, "valueFrom") != nil {
			all = append(all, at(e, "name").(string))
		}
	}

	for _, source := range at(pod, "volumes", 0, "projected", "sources").([]any)[1:] {
		for _, item := range at(source, "secret", "items").([]any) {
			all = append(all, "/etc/etcdha/"+at(item, "path").(string))
		}
	}

	for _, mount := range at(pod, "containers", 0, "volumeMounts").([]any)[2:] {
		if at(mount, "readOnly") == true {
			all = append(all, at(mount, "mountPath").(string))
		}
	}

	slices.Sort(all)
	return all
}

// runs returns the pods of the CronJobs of a configuration, by cluster and job.
func runs(t *testing.T, name string) (text []byte, byRun map[[2]string]any) {
	t.Helper()
	file, text := read(t, "testdata/"+name+".yaml")
	m, err := manifest.CronJobs(file, text, manifest.Options{Image: image})
	if err != nil {
		t.Fatal(err)
	}
	byRun = make(map[[2]string]any)
	for _, pod := range pods(objects(t, m)) {
		value := func(arg int) string {
			_, value, _ := strings.Cut(at(pod, "containers", 0, "args", arg).(string), "=")
			return value
		}
		byRun[[2]string{value(3), value(2)}] = pod
	}
	return text, byRun
}

// prune takes a lock in etcd and removes backups. It can neither decrypt them nor read the key of a CA.
func TestEachJobHasItsOwnKeys(t *testing.T) {
	const (
		variables = "ON_CALL_URL S3_ACCESS_KEY S3_SECRET_KEY"
		identity  = "/etc/etcdha/secrets/production-age/identity.txt "
		client    = "/etc/kubernetes/pki/etcd/ca.crt /etc/kubernetes/pki/etcd/healthcheck-client.crt " +
			"/etc/kubernetes/pki/etcd/healthcheck-client.key "
	)
	_, pods := runs(t, "stacked")
	for job, want := range map[string]string{
		"snapshot":      identity + "/etc/etcdha/secrets/production-age/recipients.txt /etc/kubernetes /var/lib/etcd " + variables,
		"verify-sample": variables,
		"verify":        identity + variables,
		"rehearse":      identity + client + variables,
		"prune":         client + variables,
		"defrag":        client + variables,
	} {
		if got := strings.Join(given(pods[[2]string{"production", job}]), " "); got != want {
			t.Errorf("%s has\n%s\nwant\n%s", job, got, want)
		}
	}
}

// The chart and the reader of the configuration agree: a pod has each variable and file that its run reads, and no other secret.
func TestPodsHaveWhatTheirRunReads(t *testing.T) {
	for _, name := range []string{"stacked", "external", "fleet", "overridden"} {
		text, pods := runs(t, name)
		for run, pod := range pods {
			o := config.WithoutSecrets()
			o.ReadConfig = func(string) ([]byte, error) { return text, nil }
			o.LookupEnv = func(name string) (string, bool) { // a known URL has a known ca-file
				if strings.Contains(name, "BUCKET") {
					return "backups", true
				}
				return config.Placeholder, true
			}
			o.Run = &config.Run{Clusters: run[:1], Job: jobname.Name(run[1])}
			file, err := config.Read("/etc/etcdha/config.yaml", o)
			if err != nil {
				t.Fatalf("%s %s: %v", name, run, err)
			}
			has, reads := given(pod), []string{}
			for _, r := range file.References() {
				reads = append(reads, r.Name)
				if !slices.ContainsFunc(has, func(path string) bool { return path == r.Name || strings.HasPrefix(r.Name, path+"/") }) {
					t.Errorf("%s %s lacks %s", name, run, r.Name)
				}
			}
			for _, path := range has {
				if ofNode := filepath.IsAbs(path) && !strings.HasPrefix(path, "/etc/etcdha/"); !ofNode && !slices.Contains(reads, path) {
					t.Errorf("%s %s does not read %s", name, run, path)
				}
			}
		}
	}
}
