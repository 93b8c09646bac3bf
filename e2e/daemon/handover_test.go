package daemon

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const handoverYAML = `{stores: {s: {url: %q}}, clusters: [{name: prod, endpoints: %s,
  tls: {caFile: %q, certFile: %q, keyFile: %q}, stores: [s], capture: true, jobs: {snapshot: {schedule: "@yearly"}}}]}`

// link returns a name for a file or a directory that a test can take from one daemon.
func link(t *testing.T, target string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "link")
	expect.NoError(t, os.Symlink(target, name))
	return name
}

// One daemon loses its certificate and another one its store. The third one goes on, and is then the only one that counts.
func TestHandoverToTheDaemonThatCanWork_long(t *testing.T) {
	t.Parallel()
	c, store := e2etest.StartCluster(t, "37", 3), t.TempDir()
	config := func(store, cert string) string {
		return fmt.Sprintf(handoverYAML, store, c.EndpointList(), c.Config().CACert, cert, c.Config().Key)
	}
	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	e2etest.WriteFile(t, file, config(store, c.Config().Cert))
	untilPrinted := func(text string, args ...string) {
		t.Helper()
		wait.Until(t, args[0]+" prints "+text, func(context.Context) error {
			stdout, stderr, _ := e2etest.Etcdha(t, append(args, "--config", file)...)
			return wait.That(strings.Contains(stdout, text), "%s%s", stdout, stderr)
		})
	}
	preferred := election.Prefer("prod", []string{"a", "b", "c"})
	others := strings.Split(strings.Replace("abc", preferred, "", 1), "")
	ownCert, ownStore := link(t, c.Config().Cert), link(t, store)
	first := e2etest.StartDaemon(t, preferred, config(store, ownCert), e2etest.BriefLease...)
	wait.Until(t, "the first daemon captures", first.Saying("msg=capturing"))
	second := e2etest.StartDaemon(t, others[0], config(ownStore, c.Config().Cert), e2etest.BriefLease...)
	third := e2etest.StartDaemon(t, others[1], config(store, c.Config().Cert), e2etest.BriefLease...)
	host, err := os.Hostname()
	expect.NoError(t, err)
	untilPrinted(fmt.Sprintf("daemons  a on %s, b on %[1]s, c on %[1]s\n", host), "status")

	expect.NoError(t, os.Remove(ownCert))
	expect.NoError(t, os.Remove(ownStore))
	expect.NoError(t, wait.For(t.Context(), 2*time.Minute, third.Saying("msg=capturing")))
	if second.Says("this instance is active") {
		t.Error("the daemon without a store was active")
	}
	untilPrinted(fmt.Sprintf(`"daemons":[{"name":%q,"host":%q}]`, third.Name, host), "status", "-w", "json")
	untilPrinted("only "+host+" has a working daemon", "status")
	untilPrinted("etcdha init --hosts HOST", "audit", "--only=backup-scheduled")
}

const alertingYAML = `{webhooks: [{name: a, url: "%s/hunter2"}], stores: {s: {url: %q}},
  clusters: [{name: prod, endpoints: [%q], tls: {insecureTransport: true}, stores: [s], jobs: {%s: {schedule: "@every 3s"}}}]}`

func TestAnAlertWithoutAStoreIsEndedByAnotherDaemon_long(t *testing.T) {
	t.Parallel()
	_, endpoints := e2etest.StartWithoutTLS(t, 1)
	webhook, store := httptest.NewServer(&posted{}), t.TempDir()
	defer webhook.Close()
	e2etest.MustEtcdha(t, "--endpoints", endpoints[0], "snapshot", "save", "--cluster=prod", "--store", store)
	ownStore := link(t, store)
	first := e2etest.StartDaemon(t, "cp1", fmt.Sprintf(alertingYAML, webhook.URL, ownStore, endpoints[0], "snapshot"), e2etest.BriefLease...)
	wait.Until(t, "there is a backup", first.Saying("a job was done"))
	expect.NoError(t, os.Remove(ownStore))
	wait.Until(t, "the alert is sent", first.Saying("sent an event", "snapshot failed"))
	first.Kill()
	second := e2etest.StartDaemon(t, "cp2", fmt.Sprintf(alertingYAML, webhook.URL, store, endpoints[0], "snapshot"), e2etest.BriefLease...)
	wait.Until(t, "the alert ends", second.Saying("sent an event", "snapshot succeeds again"))
}

func TestAnAlertEndsAfterARestoreElsewhere_long(t *testing.T) {
	t.Parallel()
	members, endpoints := e2etest.StartWithoutTLS(t, 3)
	webhook, store, dir := httptest.NewServer(&posted{}), t.TempDir(), t.TempDir()
	defer webhook.Close()
	e2etest.MustEtcdha(t, "--endpoints", endpoints[0], "snapshot", "save", "--cluster=prod", "--store", store)
	expect.NoError(t, members[2].Process.Kill())
	old := e2etest.StartDaemon(t, "cp1", fmt.Sprintf(alertingYAML, webhook.URL, store, endpoints[0], "health"), e2etest.BriefLease...)
	wait.Until(t, "the alert is sent", old.Saying("sent an event", "etcd member m3 is down"))
	old.Kill()
	expect.NoError(t, members[0].Process.Kill())
	expect.NoError(t, members[1].Process.Kill())

	client, peer := "http://"+e2etest.FreeAddress(t), "http://"+e2etest.FreeAddress(t)
	member := []string{"--name=new1", "--data-dir=" + dir + "/data", "--initial-cluster=new1=" + peer, "--initial-advertise-peer-urls=" + peer}
	e2etest.MustEtcdha(t, e2etest.With([]string{"restore", "latest", "--cluster=prod", "--store", store}, member...)...)
	member = append(member, "--listen-peer-urls="+peer, "--listen-client-urls="+client, "--advertise-client-urls="+client)
	e2etest.StartEtcd(t, dir, member)
	config := fmt.Sprintf(alertingYAML, webhook.URL, store, client, `snapshot: {schedule: "@yearly"}, health`)
	next := e2etest.StartDaemon(t, "new1", config, e2etest.BriefLease...)
	expect.NoError(t, wait.For(t.Context(), 4*time.Minute, next.Saying("sent an event", "m3 is no longer a member")))
}

const keyedYAML = `{stores: {s: {url: %q}}, clusters: [{name: prod, endpoints: [%q],
  tls: {insecureTransport: true}, stores: [s], encryption: {recipients: [%s]}, jobs: {snapshot: {schedule: "@yearly"}}}]}`

// A node was off while a key was replaced. Each daemon is content with its own configuration, so only a comparison shows that.
func TestADaemonWithOldKeysIsNamed_long(t *testing.T) {
	t.Parallel()
	_, endpoints := e2etest.StartWithoutTLS(t, 1)
	store := t.TempDir()
	config := func(keys ...string) string {
		return fmt.Sprintf(keyedYAML, store, endpoints[0], strings.Join(keys, ", "))
	}
	newKey := func() string {
		key, err := age.GenerateX25519Identity()
		expect.NoError(t, err)
		return key.Recipient().String()
	}

	node, old, successor := newKey(), newKey(), newKey()
	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	e2etest.WriteFile(t, file, config(node, old))

	e2etest.StartDaemon(t, "a", config(node, successor), e2etest.BriefLease...)
	e2etest.StartDaemon(t, "b", config(successor, node), e2etest.BriefLease...)
	e2etest.StartDaemon(t, "c", config(node, old), e2etest.BriefLease...)

	named := regexp.MustCompile(`danger +the daemons encrypt to different keys: the keys on a on \S+, b on \S+ differ from those on c `)
	wait.Until(t, "status names the daemon", func(context.Context) error {
		stdout, stderr, _ := e2etest.Etcdha(t, "status", "--config", file)
		return wait.That(named.MatchString(stdout), "%s%s", stdout, stderr)
	})
}
