package manifest_test

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/manifest"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Configurations that cannot run in a pod are refused, with a hint.
func TestRefused(t *testing.T) {
	const cluster = "stores: {s3: {url: 's3://backups/etcd'}}\nclusters:\n" +
		"- {name: c, endpoints: ['https://192.0.2.21:2379'], stores: [s3], jobs: {snapshot: {schedule: '@hourly'}}}\n"
	replaced := func(old, new string) string { return strings.Replace(cluster, old, new, 1) }
	good := manifest.Options{Image: image}
	for name, with := range map[string]struct {
		text   string
		render render
		o      manifest.Options
		err    string
		hint   string
	}{
		"no image":        {cluster, manifest.Daemon, manifest.Options{}, "no etcdha image was specified", "--image"},
		"a name too long": {cluster, manifest.Daemon, manifest.Options{Image: image, Name: strings.Repeat("a", 26)}, "at most 25", ""},
		"an invalid name": {cluster, manifest.Daemon, manifest.Options{Image: image, Name: "Etcd"}, `name "Etcd"`, ""},
		"an unknown kind": {cluster, manifest.Daemon, manifest.Options{Image: image, Kind: "StatefulSet"}, "DaemonSet or Deployment", ""},
		"a secret": {
			replaced("{url: 's3://backups/etcd'}", "{url: 's3://backups/etcd', accessKey: AKIA, secretKey: hunter2}"),
			manifest.Daemon,
			good,
			"etcdha.yaml:1: stores.s3.secretKey is a secret in plain text",
			"secrets/NAME/KEY",
		},
		"a chat service": {"webhooks: [{name: chat, url: 'https://chat.example.com/hunter2'}]\n" +
			cluster, manifest.CronJobs, good, "webhooks.chat.url is a secret in plain text", "${NAME}"},
		"a login in a header": {
			"webhooks: [{name: chat, url: '${URL}', headers: {X-Scope: all, Authorization: Bearer hunter2}}]\n" + cluster,
			manifest.CronJobs,
			good,
			"headers.Authorization is a secret in plain text",
			"${NAME}",
		},
		"a socket": {
			"server: {listen: 'unix:///run/etcdha.sock'}\n" + cluster, manifest.Daemon, good, "a socket in a pod cannot be reached", ":2391",
		},
		"one host's address": {
			"server: {listen: '10.0.0.11:2391', tokenFile: secrets/a/b}\n" + cluster, manifest.Daemon, good, "is the address of one host", ":2391",
		},
		"a spool that varies": {"spoolDir: ${SPOOL}\n" + cluster, manifest.Daemon, good, "spoolDir is a variable", "the directory itself"},
		"nothing to monitor":  {cluster, manifest.Daemon, manifest.Options{Image: image, ServiceMonitor: true}, "server.listen", ":2391"},
		"only loopback": {
			"server: {listen: '127.0.0.1:2391'}\n" + replaced("192.0.2.21", "127.0.0.1"),
			manifest.Daemon,
			manifest.Options{Image: image, ServiceMonitor: true},
			"cannot be reached from outside the pod",
			":2391",
		},
		"no token": {
			"server: {listen: ':2391', clientCAFile: secrets/ca/ca.crt}\n" + cluster,
			manifest.Daemon,
			manifest.Options{Image: image, ServiceMonitor: true},
			"a ServiceMonitor needs the token of the daemon",
			"secrets/etcdha-token/token",
		},
		"a token of the node": {
			"server: {listen: ':2391', tokenFile: /opt/etcdha/token}\n" + cluster,
			manifest.Daemon,
			manifest.Options{Image: image, ServiceMonitor: true},
			"a ServiceMonitor needs the token of the daemon",
			"secrets/etcdha-token/token",
		},
		"seconds": {replaced("@hourly", "30 0 * * * *"), manifest.CronJobs, good,
			"cluster c: a CronJob cannot have the schedule \"30 0 * * * *\" of snapshot", "five fields"},
		"every": {replaced("@hourly", "@every 6h"), manifest.CronJobs, good, `cannot have the schedule "@every 6h"`, "0 */6 * * *"},
		"a variable": {replaced("@hourly", "${SCHEDULE}"), manifest.CronJobs, good,
			"cluster c: the schedule and the time zone of a CronJob cannot be variables", "write them"},
		"no jobs": {
			replaced("snapshot", "health"), manifest.CronJobs, good, "no cluster has a schedule for a job that a CronJob can run", "snapshot",
		},
		"loopback": {replaced("192.0.2.21", "127.0.0.1"), manifest.Daemon,
			manifest.Options{Image: image, Kind: manifest.Deployment}, "a Deployment cannot use 127.0.0.1", "DaemonSet"},
		"a directory": {replaced("s3://backups/etcd", "/var/backups/etcd"), manifest.Daemon,
			manifest.Options{Image: image, Kind: manifest.Deployment}, "a Deployment cannot use /var/backups/etcd", "DaemonSet"},
		"files of the node": {
			replaced("stores: [s3]", "stores: [s3], tls: {caFile: /pki/ca.crt}"),
			manifest.Daemon,
			manifest.Options{Image: image, Kind: manifest.Deployment},
			"a Deployment cannot use /pki",
			"secrets/NAME/KEY",
		},
		"files in /etc": {replaced("stores: [s3]", "stores: [s3], tls: {caFile: /etc/ca.crt}"), manifest.Daemon,
			good, "/etc/ca.crt: its directory /etc cannot be mounted", "directory of their own"},
		"beside the config": {replaced("stores: [s3]", "stores: [s3], tls: {caFile: ca.crt}"),
			manifest.Daemon, good, "/etc/etcdha cannot be mounted", "secrets/NAME/KEY"},
		"deep in a Secret": {replaced("stores: [s3]", "stores: [s3], tls: {caFile: secrets/a/b/ca.crt}"),
			manifest.Daemon, good, "cannot be mounted", "secrets/NAME/KEY"},
		"a store as spool": {
			"spoolDir: /var/backups\n" + replaced("s3://backups/etcd", "/var/backups/etcd"),
			manifest.Daemon,
			good,
			"store s3: /var/backups/etcd cannot be mounted, because the pod has its own /var/backups",
			"use a separate directory of the node",
		},
		"beside the secrets": {
			replaced("s3://backups/etcd", "/etc/etcdha/backups"),
			manifest.CronJobs,
			good,
			"store s3: /etc/etcdha/backups cannot be mounted, because the pod has its own /etc/etcdha",
			"use a separate directory of the node",
		},
		"a relative store": {replaced("s3://backups/etcd", "b"), manifest.CronJobs, good, `the relative path "b"`, "an absolute path"},
		"more than 1 MiB": {strings.Repeat("#", 1<<20) + "\n" + cluster, manifest.Daemon, good,
			"and Kubernetes allows 1048576 (1 MiB) in a ConfigMap", "several configurations"},
		"a directory of root": {
			replaced("s3://backups/etcd", "/"), manifest.Daemon, good, "store s3: / cannot be mounted", "use a separate directory of the node",
		},
	} {
		t.Run(name, func(t *testing.T) {
			file, text := written(t, with.text)
			_, err := with.render(file, text, with.o)
			expect.ErrorIs(t, err, fail.ErrUsage)
			expect.Contains(t, err, with.err)
			expect.Contains(t, fail.Hint(err), with.hint)
		})
	}
}
