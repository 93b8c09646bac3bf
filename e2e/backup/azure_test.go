package backup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
)

// Backups in Azure need only another URL. The daemon takes its credentials from its configuration.
func TestAzure_long(t *testing.T) {
	t.Parallel()
	c, server, keys := e2etest.StartCluster(t, "37", 1), e2etest.StartAzurite(t), e2etest.NewKeyring(t)
	c.FillPlain(t, 4500) // two blocks
	endpoint := server.Endpoint + "/" + azblobtest.Account
	typed := func(want string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), args...)
		cmd.Env = append(os.Environ(), "ETCDHA_STORE=azblob://backups/etcd",
			"ETCDHA_AZBLOB_CA_FILE="+server.CA.File, "ETCDHA_IDENTITY="+keys.Identity,
			"AZURE_STORAGE_KEY=", "AZURE_STORAGE_CONNECTION_STRING=AccountKey="+azblobtest.Key+";BlobEndpoint="+endpoint)
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%v: %v, want %q\n%s", args, err, want, out)
		}
	}
	typed("Cool, as requested", "storage", "check", "--azblob-tier=cool")
	if left := server.Blobs(t, "etcd"); len(left) > 0 {
		t.Errorf("storage check has left %q", left)
	}
	save := e2etest.With(c.Flags(), "snapshot", "save", "--encrypt-to="+keys.Recipient)
	typed("in azblob://backups/etcd?endpoint="+endpoint, save...)
	if _, err := c.Client.Put(t.Context(), "/registry/secrets/ns/token", marker); err != nil {
		t.Fatal(err)
	}
	typed("read back; the decoded data matches the snapshot", save...)
	ids := e2etest.BackupIDs(t, server.URL("etcd"))
	if len(ids) != 2 {
		t.Fatalf("listed are %q", ids)
	}
	typed("ok    records", "snapshot", "verify", "latest", "--endpoints=127.0.0.1:1")
	restored := filepath.Join(t.TempDir(), "restored")
	typed("", "restore", "latest", "--data-dir="+restored)
	if len(holding(t, restored)) == 0 || len(holding(t, server.CA.Dir)) > 0 {
		t.Error("the Secret is not in the restored directory, or not only there")
	}
	typed(ids[0], "snapshot", "prune", "--keep-last=1", "--apply")
	left := server.Blobs(t, "etcd")
	if !slices.Equal(e2etest.BackupIDs(t, server.URL("etcd")), ids[1:]) || strings.Contains(strings.Join(left, " "), ids[0]) {
		t.Errorf("prune has left %q of %q", left, ids)
	}

	// Only the SAS of the configuration lets the daemon in.
	sas, config := filepath.Join(t.TempDir(), "sas"), filepath.Join(t.TempDir(), "etcdha.yaml")
	e2etest.WriteFile(t, sas, azblobtest.SAS(t, "rcwdl", time.Now().Add(time.Hour))+"\r\n")
	e2etest.WriteFile(t, config, fmt.Sprintf(azureYAML, server.URL("daemon"), sas, c.EndpointList(), c.TLSKeys()))
	daemon := exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), "daemon", "--config="+config, "--once=snapshot")
	daemon.Env = append(os.Environ(), "AZURE_STORAGE_KEY=d3Jvbmc=")
	if out, err := daemon.CombinedOutput(); err != nil || strings.Contains(string(out), "sig=") {
		t.Fatalf("daemon: %v\n%s", err, out)
	}
	if made := wholeOnly(t, server.URL("daemon"), nil); len(made) != 1 {
		t.Errorf("the daemon has made the backups %q", made)
	}

	// While it runs, it captures the changes after that backup.
	e2etest.StartEtcdha(t, "daemon", "--config="+config)
	changes := &e2etest.Capture{Cluster: c, T: t, Store: server.URL("daemon")}
	revision := changes.Put("/after", "the backup")
	wait.Until(t, "the log has the change", func(context.Context) error {
		periods := changes.Periods()
		has := slices.ContainsFunc(periods, func(p snapshot.Period) bool { return p.Last >= revision })
		return wait.That(has, "revision %d is after the periods %+v", revision, periods)
	})
	if got := changes.At(revision).Value(t, "/after"); got != "the backup" {
		t.Errorf("revision %d has %q", revision, got)
	}
}

const azureYAML = `stores:
  azure: {url: %q, sasTokenFile: %q}
clusters:
- name: default
  endpoints: %s
  tls: %s
  stores: [azure]
  encryption: {recipients: [none]}
  capture: true
  jobs: {snapshot: {schedule: "@yearly"}}
`
