package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

func read(t *testing.T, path string, o config.Options) *config.File {
	t.Helper()
	file, err := config.Read(path, o)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestSmallestFile(t *testing.T) {
	file := read(t, "testdata/right/one-cluster.yaml", world)
	expect.Equal(t, "concurrency", file.Concurrency, 4)
	expect.Equal(t, "listen address", file.Server.Listen, "")
	expect.Equal(t, "spool directory", file.SpoolDir, "")
	expect.Equal(t, "webhooks", file.Webhooks, nil)

	if len(file.Clusters) != 1 {
		t.Fatalf("there are %d clusters", len(file.Clusters))
	}
	c := file.Clusters[0]
	expect.Equal(t, "cluster name", c.Name, "production")
	expect.Equal(t, "line", c.Line, 4)
	expect.Equal(t, "sample", c.Sample, 1.0/7)
	expect.Equal(t, "members of a rehearsal", c.Rehearsal.Members, 3)
	expect.Equal(t, "rehearsal with Kubernetes", c.Rehearsal.Kubernetes, false)
	expect.Equal(t, "local member", c.Local, "")
	expect.Equal(t, "user", c.User, "")

	if len(c.Stores) != 1 {
		t.Fatalf("got %d stores, want 1: %+v", len(c.Stores), c.Stores)
	}
	expect.Equal(t, "store URL", c.Stores[0].URL, "s3://backups/etcd?region=eu-central-1")
	expect.Equal(t, "credentials", c.Stores[0].Credentials, nil)

	if len(c.Jobs) != 1 {
		t.Fatalf("got %d jobs, want 1: %+v", len(c.Jobs), c.Jobs)
	}
	expect.Equal(t, "job name", c.Jobs[0].Name, jobname.Snapshot)
	expect.Equal(t, "schedule", c.Jobs[0].Spec, "0 * * * *")
	expect.Equal(t, "deadline", c.Jobs[0].Deadline, time.Hour)
	expect.Equal(t, "jitter", c.Jobs[0].Jitter, 0)
	next := c.Jobs[0].Schedule.Next(time.Date(2026, 8, 1, 6, 30, 0, 0, time.UTC))
	if next.Format(time.TimeOnly) != "07:00:00" {
		t.Errorf("the next slot is %v", next)
	}

	if refs := file.References(); len(refs) != 0 {
		t.Errorf("it refers to %v", refs)
	}
}

func TestDefaultsAreTaken(t *testing.T) {
	file := read(t, "testdata/right/defaults.yaml", world)
	c := file.Clusters[0]
	dir := "testdata/right/"
	expect.Equal(t, "CA certificate", c.CACert, dir+"ca.crt")
	expect.Equal(t, "certificate", c.Cert, dir+"client.crt")
	expect.Equal(t, "key", c.Key, dir+"client.key")
	expect.Equal(t, "user", c.User, "root")
	expect.Equal(t, "password", c.Password.Reveal(), "hunter2")

	berlin, _ := time.LoadLocation("Europe/Berlin")
	want := (retention.Policy{Last: 3, Daily: 14, Within: 36 * time.Hour, Location: c.Keep.Location})
	if c.Keep != want || c.Keep.Location.String() != berlin.String() {
		t.Errorf("it keeps %+v", c.Keep)
	}
	if got := storeNames(c); got != "a b" || c.Stores[1].URL != dir+"backups" {
		t.Errorf("it stores in %s, %+v", got, c.Stores)
	}
	if c.Sample != 0.2 || c.Rehearsal != (config.Rehearsal{Members: 5, Kubernetes: true}) {
		t.Errorf("cluster is %+v", c)
	} else if diff := cmp.Diff(map[string]string{"m1": "a", "m2": "b"}, c.Zones); diff != "" {
		t.Errorf("zones (-want +got):\n%s", diff)
	}

	got := jobsOf(c)
	if got != "snapshot 0 * * * * 5m0s 30m0s, rehearse @weekly 0s 12h0m0s, prune 30 2 * * * 0s 1h0m0s, health @every 1m 0s 1m0s" {
		t.Errorf("its jobs are %s", got)
	}
	if got := nextOf(t, c, jobname.Prune); got != "2026-08-01 06:30:00" {
		t.Errorf("it prunes at %s", got)
	}
}

func TestClusterOverridesKeyByKey(t *testing.T) {
	file := read(t, "testdata/right/defaults.yaml", world)
	c := file.Clusters[1]
	expect.Equal(t, "CA certificate", c.CACert, "/etc/other-ca.crt")
	expect.Equal(t, "certificate", c.Cert, "testdata/right/client.crt")
	expect.Equal(t, "local member", c.Local, "https://127.0.0.1:2379")
	if c.User != "root" || c.Password.Reveal() != "hunter2" {
		t.Errorf("it logs in as %s", c.User)
	}

	if diff := cmp.Diff(map[string]string{"n1": "x"}, c.Zones); diff != "" {
		t.Errorf("zones are merged (-want +got):\n%s", diff)
	}
	if got := storeNames(c); got != "c" || c.Stores[0].URL != "file:///var/backups" {
		t.Errorf("it stores in %s, %+v", got, c.Stores)
	}
	if len(c.Encryption.Recipients) != 0 || !reflect.DeepEqual(c.Encryption.IdentityFiles, []string{"testdata/right/id"}) {
		t.Errorf("it encrypts by %+v", c.Encryption)
	}

	if want := (retention.Policy{Last: 3, Weekly: 8, Within: 36 * time.Hour, Location: c.Keep.Location}); c.Keep != want {
		t.Errorf("it keeps %+v", c.Keep)
	}
	if c.Rehearsal != (config.Rehearsal{Members: 1, Kubernetes: true}) || c.Sample != 0.2 {
		t.Errorf("it rehearses %+v", c.Rehearsal)
	}

	if got := jobsOf(c); got != "snapshot 0 * * * * 10m0s 30m0s, verify @daily 0s 24h0m0s, health @every 1m 0s 1m0s" {
		t.Errorf("its jobs are %s", got)
	}
	if got := nextOf(t, c, jobname.Verify); got != "2026-08-01 15:00:00" { // midnight in Tokyo
		t.Errorf("it verifies at %s", got)
	}
}

func storeNames(c config.Cluster) string {
	var names []string
	for _, s := range c.Stores {
		names = append(names, s.Name)
	}
	return strings.Join(names, " ")
}

func jobsOf(c config.Cluster) string {
	var jobs []string
	for _, j := range c.Jobs {
		jobs = append(jobs, fmt.Sprintf("%s %s %v %v", j.Name, j.Spec, j.Jitter, j.Deadline))
	}
	return strings.Join(jobs, ", ")
}

// nextOf returns the first slot of a job in August.
func nextOf(t *testing.T, c config.Cluster, name jobname.Name) string {
	t.Helper()
	for _, j := range c.Jobs {
		if j.Name == name {
			return j.Schedule.Next(time.Date(2026, 8, 1, 0, 0, 0, 0, time.UTC)).Format(time.DateTime)
		}
	}
	t.Fatalf("%s is not a job of %s", name, c.Name)
	return ""
}

func TestScalarsAndVariablesAreReadAsText(t *testing.T) {
	file := read(t, "testdata/right/texts.yaml", world)
	first, second := file.Webhooks[0], file.Webhooks[1]
	if first.URL.Reveal() != "https://example.com/hunter2" || second.URL.Reveal() != "https://chat.example.com/hunter2" {
		t.Errorf("webhooks are %q and %q", first.URL.Reveal(), second.URL.Reveal())
	}
	for name, want := range map[string]string{
		"Authorization": "Bearer hunter2", "X-Price": "$5 is $5, and $${SECRET}",
		"X-Again": "${SECRET}", // the value of a variable is not expanded
	} {
		if got := second.Headers[name].Reveal(); got != want {
			t.Errorf("header %s is %q, want %q", name, got, want)
		}
	}

	expect.Equal(t, "listen address", file.Server.Listen, "unix:///run/etcdha.sock")
	expect.Equal(t, "token file", file.Server.TokenFile, "testdata/right/token")
	expect.Equal(t, "spool directory", file.SpoolDir, "testdata/right/spool")
	expect.Equal(t, "concurrency", file.Concurrency, 12)

	store := file.Clusters[0].Stores[0]
	expect.Equal(t, "store name", store.Name, "1.10")
	expect.Equal(t, "store URL", store.URL, "s3://backups/etcd")
	expect.Equal(t, "credentials", store.Secrets(),
		map[string]string{"accessKey": "AKIA", "secretKey": "hunter2", "sessionToken": "hunter2"})

	a, b := file.Clusters[0], file.Clusters[1]
	expect.Equal(t, "first cluster: name", a.Name, "1.10")
	expect.Equal(t, "first cluster: user", a.User, "0123")
	expect.Equal(t, "second cluster: name", b.Name, "true")
	expect.Equal(t, "second cluster: insecure transport", b.InsecureTransport, true)
	expect.Equal(t, "second cluster: skips verification", b.InsecureSkipVerify, false)
	expect.Equal(t, "second cluster: endpoints", b.Endpoints, a.Endpoints)
	expect.Equal(t, "second cluster: number of endpoints", len(b.Endpoints), 2)
}

// A reference that occurs several times is returned once, with its first line.
func TestRepeatedReferenceIsListedWithItsFirstLine(t *testing.T) {
	file, err := config.ReadData("config.yaml", []byte(`
clusters:
- {name: a, endpoints: ["https://10.0.0.11:2379"], auth: {user: root, password: "${SECRET}"}, `+
		`stores: [s3], jobs: {snapshot: {schedule: "@hourly"}}}
stores: {s3: {url: "s3://backups/etcd"}}
webhooks: [{name: on-call, url: "https://example.com/${SECRET}"}]
`), world)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]config.Reference{{Kind: config.Variable, Name: "SECRET", Line: 3}}, file.References()); diff != "" {
		t.Errorf("references (-want +got):\n%s", diff)
	}
}

// A CA file in the URL of a bucket is relative to the configuration, like all paths.
func TestCertificatesOfAStoreAreBesideTheFile(t *testing.T) {
	for written, want := range map[string]string{
		"s3://backups/etcd?region=eu-central-1&ca-file=secrets%2Fminio%2Fca.crt": "s3://backups/etcd?" +
			"ca-file=%2Fetc%2Fetcdha%2Fsecrets%2Fminio%2Fca.crt&region=eu-central-1",
		"s3://backups/etcd?region=eu-central-1&ca-file=/etc/ca.crt": "s3://backups/etcd?region=eu-central-1&ca-file=/etc/ca.crt",
	} {
		file, err := config.ReadData("/etc/etcdha/config.yaml", []byte(`
stores: {s3: {url: "`+written+`"}}
clusters: [{name: a, endpoints: ["https://10.0.0.11:2379"], stores: [s3], jobs: {snapshot: {schedule: "@hourly"}}}]
`), world)
		if err != nil {
			t.Fatal(err)
		}
		if file.Stores[0].URL != want || file.Clusters[0].Stores[0].URL != want {
			t.Errorf("%s is read as %s", written, file.Stores[0].URL)
		}
	}
}

// A new directory with a colon in its name stays a directory, also if the configuration is named by a relative path.
func TestADirectoryIsBesideTheFile(t *testing.T) {
	t.Chdir(t.TempDir())
	file, err := config.ReadData("config.yaml", []byte(`
stores: {disk: {url: ./12:30}}
clusters: [{name: a, endpoints: ["https://10.0.0.11:2379"], stores: [disk], jobs: {snapshot: {schedule: "@hourly"}}}]
`), world)
	if err != nil {
		t.Fatal(err)
	}
	store, err := kinds.Open(t.Context(), file.Stores[0].URL, true, storage.OpenOptions{})
	if err != nil || !strings.HasSuffix(store.String(), "/12:30") {
		t.Errorf("%s is opened as %v, %v", file.Stores[0].URL, store, err)
	}
}

// A file that is read again gives an equal configuration, so that a reload does not disturb clusters.
func TestRereadFileGivesAnEqualConfig(t *testing.T) {
	for _, path := range []string{"testdata/right/defaults.yaml", "testdata/right/texts.yaml", "../../deploy/config.example.yaml"} {
		first, again := read(t, path, world), read(t, path, world)
		if !reflect.DeepEqual(first, again) {
			t.Errorf("%s has changed (-first +again):\n%s", path, cmp.Diff(first, again, cmp.Exporter(func(reflect.Type) bool { return true })))
		}
		for i, c := range first.Clusters {
			if location := again.Clusters[i].Keep.Location; c.Keep.Location != location {
				t.Errorf("%s: the zone of %s was loaded twice", path, c.Name)
			}
		}
	}
	other := world
	other.LookupEnv = func(name string) (string, bool) { return "https://other.example.com", true }
	first, changed := read(t, "testdata/right/defaults.yaml", world), read(t, "testdata/right/defaults.yaml", other)
	if !reflect.DeepEqual(first.Clusters[0], changed.Clusters[0]) || reflect.DeepEqual(first.Clusters[1], changed.Clusters[1]) {
		t.Error("a new password changes another cluster than its own")
	}
}

// The file of a secret is read once, even if several clusters use it.
func TestSecretFilesAreReadOnce(t *testing.T) {
	reads := make(map[string]int)
	counting := world
	counting.ReadFile = func(name string) ([]byte, error) {
		reads[name]++
		return []byte("hunter2"), nil
	}
	file, err := config.ReadData("file.yaml", manyClusters(5), counting)
	if err != nil || file.Clusters[4].Password.Reveal() != "hunter2" {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]int{"key": 1, "password": 1}, reads); diff != "" {
		t.Errorf("reads of files (-want +got):\n%s", diff)
	}
}

func TestMissingFile(t *testing.T) {
	_, err := config.Read(filepath.Join(t.TempDir(), "none.yaml"), world)
	checkErrors(t, err)
	if !strings.Contains(err.Error(), "none.yaml: cannot read the file: no such file") {
		t.Errorf("error is %v", err)
	}
	_, err = config.Read(t.TempDir(), world)
	checkErrors(t, err)
}

func TestAHugeFileIsRefusedUnread(t *testing.T) {
	name := filepath.Join(t.TempDir(), "config.yaml")
	expect.NoError(t, os.WriteFile(name, []byte("clusters:\n"+strings.Repeat("- a\n", 1<<20)), 0o600))

	_, err := config.Read(name, world)
	expect.Contains(t, err, "larger than 2 MiB")
}

func TestDefaultsCountForEachCluster(t *testing.T) {
	text := "defaults: {stores: [" + strings.Repeat("a, ", 1000) + "]}\nclusters:\n" + strings.Repeat("- name: a\n", 1000)
	_, err := config.ReadData("file.yaml", []byte(text), world)
	expect.Contains(t, err, "file.yaml:1: with the defaults repeated for each cluster, the file has more than 100000 values")
}

func TestAUnixSocketIsAnEndpoint(t *testing.T) {
	for settings, want := range map[string]string{
		`endpoints: ["unix:///run/etcd.sock"], tls: {insecureTransport: true}`:   "<nil>",
		`endpoints: ["unixs:///run/etcd.sock"], local: "unixs:///run/etcd.sock"`: "<nil>",
		`endpoints: ["unix:///run/etcd.sock"]`:                                   "unix:// is not encrypted",
		`endpoints: ["unixs://etcd.sock"]`:                                       "or unix:///PATH",
	} {
		text := "stores: {a: {url: /a}}\nclusters: [{name: a, stores: [a], jobs: {snapshot: {schedule: '@hourly'}}, " + settings + "}]"
		_, err := config.ReadData("file.yaml", []byte(text), world)
		expect.Contains(t, fmt.Sprint(err), want)
	}
}

// Without options, variables and files are read from the process and its file system.
func TestVariablesAndFilesOfTheProcess(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("ETCDHA_TEST_BUCKET", "from-the-environment\n") // as a Secret that was made with echo
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("password", "from the file\n")
	write("config.yaml", `
stores: {s3: {url: "s3://${ETCDHA_TEST_BUCKET}/etcd"}}
clusters: [{name: a, endpoints: ["https://10.0.0.11:2379"], auth: {user: root, passwordFile: password}, `+
		`stores: [s3], jobs: {snapshot: {schedule: "@hourly"}}}]
`)
	file := read(t, filepath.Join(dir, "config.yaml"), config.Options{})
	if file.Stores[0].URL != "s3://from-the-environment/etcd" || file.Clusters[0].Password.Reveal() != "from the file" {
		t.Errorf("file is %+v", file)
	}
}
