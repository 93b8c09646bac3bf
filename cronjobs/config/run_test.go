package config_test

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status/jobname"
)

const twoClusters = `
server: {listen: ":2391", tokenFile: token}
stores:
  east: {url: "s3://east/etcd", accessKey: "${EAST_ID}", secretKeyFile: east-key}
  west: {url: "s3://west/etcd", accessKey: "${WEST_ID}", secretKeyFile: west-key}
defaults:
  auth: {user: root, password: "${PASSWORD}"}
  encryption: {recipientsFiles: [recipients], identityFiles: [identity], signKeyFile: sign, verifyKeyFiles: [verify]}
  keep: {last: "${LAST}"}
  jobs: {snapshot: {schedule: "@hourly", pingUrlFile: ping}, verify: {schedule: "@weekly"}, prune: {schedule: "@daily"}}
clusters:
- {name: east, endpoints: ["https://192.0.2.1:2379"], stores: [east]}
- name: west
  endpoints: ["${WEST}", "http://192.0.2.2:2379"]
  tls: {insecureTransport: "${INSECURE}"}
  stores: [west]
  encryption: {identityFiles: []}
  jobs: {verify: {schedule: "${VERIFY}"}}
`

// readRun reads the file for a job of the cluster east, on a host that has only these variables and files.
func readRun(text string, job jobname.Name, has map[string]string) (*config.File, error) {
	return config.ReadData("config.yaml", []byte(text), config.Options{
		Run: &config.Run{Job: job, Clusters: []string{"east"}},
		LookupEnv: func(name string) (string, bool) {
			value, ok := has[name]
			return value, ok
		},
		ReadFile: func(name string) ([]byte, error) {
			value, ok := has[name]
			if delete(has, name); !ok { // as a pipe, which can be read once
				return nil, fs.ErrNotExist
			}
			return []byte(value), nil
		},
	})
}

func TestARunNeedsOnlyItsOwnSecrets(t *testing.T) {
	f, err := readRun(twoClusters, jobname.Verify, map[string]string{"EAST_ID": "id", "east-key": "key", "LAST": "3"})
	if err != nil {
		t.Fatal(err)
	}
	c := f.Clusters[0]
	expect.Equal(t, "number of clusters", len(f.Clusters), 1)
	expect.Equal(t, "number of stores", len(f.Stores), 1)
	expect.Equal(t, "secret key", c.Stores[0].Secrets()["secretKey"], "key")
	expect.Equal(t, "backups to keep", c.Keep.Last, 3)
	expect.Equal(t, "number of jobs", len(c.Jobs), 3)
	if got := strings.Join(c.Encryption.KeyFiles(), " "); got != "identity verify " {
		t.Errorf("keys %q", got)
	}
}

// No default and no placeholder takes the place of a value that the run uses.
func TestARunLacksASecret(t *testing.T) {
	for missing, want := range map[string]string{
		"LAST":     "defaults.keep.last: the variable LAST is not set",
		"PASSWORD": "defaults.auth.password: the variable PASSWORD is not set",
		"east-key": "stores.east.secretKeyFile: cannot read the file",
		"ping":     "defaults.jobs.snapshot.pingUrlFile: cannot read the file",
	} {
		has := map[string]string{"EAST_ID": "id", "east-key": "key", "LAST": "3", "PASSWORD": "p", "ping": "https://ping.example/1"}
		delete(has, missing)
		if _, err := readRun(twoClusters, jobname.Snapshot, has); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("without %s: error %v", missing, err)
		}
	}
}

func TestARunReportsMistakesInTheWholeFile(t *testing.T) {
	_, err := readRun(strings.Replace(twoClusters, "stores: [west]", "stores: [wets]", 1), jobname.Verify, nil)
	if err == nil || !strings.Contains(err.Error(), `clusters.west.stores: unknown store "wets"`) {
		t.Errorf("error %v", err)
	}
}
