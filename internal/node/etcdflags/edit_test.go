package etcdflags_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A setting is changed, added or removed where it stands. In the texts, «OLD|NEW» marks the change.
func TestSet(t *testing.T) {
	const (
		unit, variables, config = "/etc/systemd/system/etcd.service", "/etc/default/etcd", "/etc/etcd.yaml"

		start = "[Service]\nExecStart=/usr/bin/etcd --name=m1"
		pod   = "apiVersion: v1\nkind: Pod\nmetadata: {name: etcd}\nspec:\n  containers:\n  - name: etcd\n    image: etcd:3.6.0\n    command:"
	)
	others := map[string][2]string{
		variables:               {unit, "[Service]\nEnvironmentFile=" + variables + "\nExecStart=/usr/bin/etcd\n"},
		config:                  {unit, "[Service]\nExecStart=/usr/bin/etcd --config-file " + config + "\n"},
		unit + ".d/etcdha.conf": {"/lib/systemd/system/etcd.service", start + "\n"},
	}
	mark := regexp.MustCompile(`(?s)«(.*)\|(.*)»`)
	for _, c := range []struct{ setting, file, text string }{
		{"max-wals=7", unit, start + " --max-snapshots 5 --max-wals «5|7»\n"},
		{"max-wals=7", unit, start + "«| --max-wals=7»\nRestart=always\n"},
		{"max-wals=", unit, start + "« \\\n  --max-wals 5|»\nRestart=always\n"},
		{"max-wals=", unit, start + " \\\n«  --max-wals=5 \\\n|»  --pre-vote\n"},
		{"max-wals=", unit, start + "\nEnvironment=GOGC=50« \"ETCD_MAX_WALS=5\"|»\n"},
		{"force-new-cluster=", unit, start + "« --force-new-cluster|» --pre-vote\n"},
		{"pre-vote=false", unit, start + " --pre-vote«|=false» --max-wals=5\n"},
		{"max-wals=7", variables, "#ETCD_MAX_WALS=\"5\"\nETCD_MAX_WALS=\"«5|7»\"\n"},
		{"max-wals=7", variables, "ETCD_NAME=m1\n«|ETCD_MAX_WALS=7\n»"},
		{"max-wals=", variables, "#ETCD_MAX_WALS=5\n«ETCD_MAX_WALS='5'\n|»ETCD_NAME=m1\n"},
		{"max-wals=7", config, "name: m1\nmax-wals: «5|7» # kept\n"},
		{"max-wals=", config, "name: m1\n«max-wals: 5\n|»"},
		{"auto-compaction-retention=1", config, "auto-compaction-mode: revision\nauto-compaction-retention: «8h|\"1\"»\n"},
		{"auto-compaction-retention=1h", config, "name: m1\n«|auto-compaction-mode: \"periodic\"\nauto-compaction-retention: \"1h\"\n»"},
		{"max-wals=7", config, "\ufeffname: 'm1' # unique\n«|max-wals: 7\n»"},
		{"max-wals=7", config, "\ufeff{name: é, max-wals: «5|7»}\n"},
		{"max-wals=", config, "{«max-wals: 5,|» name: m1} # kept\n"},
		{"name=m2", config, "---\nname:«     'm1'| 'm2'»   # it's unique\n"},
		{"pre-vote=1", config, "name: m1\npre-vote:«| true»\n"},
		{"proxy-write-timeout=6000", config, "proxy-write-timeout: «5000|6000»\n"},
		{"peer-cert-file=/b", config, "client-transport-security:\n  cert-file: /a\n" +
			"peer-transport-security:\n  # ours\n  cert-file: «/a|\"/b\"»\n"},
		{"peer-cert-allowed-cn=etcd", config, "peer-transport-security:\n    «|allowed-cn: [\"etcd\"]\n    »cert-file: /a\n"},
		{"client-cert-auth=true", config, "name: m1\n«|client-transport-security:\n  client-cert-auth: true\n»"},
		{"client-cert-auth=true", config, "client-transport-security:«|\n  client-cert-auth: true»\nname: m1\n"},
		{"auto-tls=", config, "client-transport-security:\n«  auto-tls: true # old\n|»  cert-file: /a\n"},
		{"key-file=/b", config, "client-transport-security: {client-key-file: /a, key-file: «/a|\"/b\"»}\n"},
		{"max-wals=7", config, "{«|\"max-wals\": 7, »\n  \"name\": \"m1\"\n}\n"},
		{"log-outputs=stderr,stdout", config, "log-outputs:«\n- default| [\"stderr\", \"stdout\"]»\nname: m1\n"},
		{"grpc-keepalive-timeout=2s", config, "name: m1\n«|grpc-keepalive-timeout: 2000000000\n»"},
		{"max-wals=7", etcdflags.Manifest, pod + "\n    - etcd\n    - --name=m1\n«|    - --max-wals=7\n»"},
		{"max-wals=", etcdflags.Manifest, pod + "\n    - etcd\n«    - --max-wals=5\n|»    - --name=m1\n"},
		{"max-wals=", etcdflags.Manifest, pod + " [etcd«, '--max-wals=5'|», --name=m1]\n"},
		{"max-wals=7", unit + ".d/etcdha.conf", "«|[Service]\nEnvironment=ETCD_MAX_WALS=7\n»"},
	} {
		for _, lineEnd := range []string{"\n", "\r\n"} {
			root, text := t.TempDir(), c.text
			if !strings.HasPrefix(text, "«|") {
				text = strings.ReplaceAll(text, "\n", lineEnd)
			}
			for _, f := range [][2]string{others[c.file], {c.file, mark.ReplaceAllString(text, "$1")}} {
				if f[1] == "" {
					continue
				}
				if err := os.MkdirAll(filepath.Dir(root+f[0]), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(root+f[0], []byte(f[1]), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			before := etcdflags.OfHost(root)
			name, value, _ := strings.Cut(c.setting, "=")
			after, err := before.Set(name, value)
			if err != nil {
				t.Errorf("%s in %q: %v", c.setting, text, err)
			} else if edits := after.EditsSince(before); len(edits) != 1 || edits[c.file] != mark.ReplaceAllString(text, "$2") {
				t.Errorf("%s in %q: %q", c.setting, text, edits)
			}
		}
	}
}

func withConfig(t *testing.T, text string) *etcdflags.Setup {
	return etcdflags.With(t.TempDir(), "etcd", map[string]string{
		"/etc/systemd/system/etcd.service": "[Service]\nExecStart=/usr/bin/etcd --config-file=/etcd.yaml\n", "/etcd.yaml": text,
	})
}

func TestAConfigurationFileIsReadAsEtcdDoes(t *testing.T) {
	setup := withConfig(t, `proxy-write-timeout: 5000
grpc-keepalive-timeout: 5000
quota-backend-bytes: 8589934592
log-outputs: [stderr, /var/log/etcd.log]
log-rotation-config-json: '{"maxsize": 100}'
client-crl-file: /ignored
cert-file: /ignored
peer-transport-security: {allowed-cn: [a, b], key-file: }`)
	const want = `--grpc-keepalive-timeout=5000ns --log-outputs=stderr,/var/log/etcd.log --log-rotation-config-json={"maxsize": 100} ` +
		`--peer-cert-allowed-cn=a,b --proxy-write-timeout=5000 --quota-backend-bytes=8589934592`
	if got := strings.Join(setup.Flags, " "); got != want {
		t.Errorf("got %s", got)
	}
	_, err := setup.Set("peer-crl-file", "/revoked.crl")
	expect.Contains(t, err, "etcd would ignore --peer-crl-file")
}

// The first form is that of kubeadm since 1.34, with a named port.
func TestProbesFollowTheirListener(t *testing.T) {
	const pod = `metadata:
  annotations:
    kubeadm.kubernetes.io/etcd.advertise-client-urls: https://192.0.2.1:2379
spec:
  containers:
  - image: etcd:3.6.0
    command: [etcd, --name=m1, '--advertise-client-urls=https://192.0.2.1:2379', '--listen-metrics-urls=http://127.0.0.1:2381']
    livenessProbe:
      httpGet:
        host: 127.0.0.1
        port: probe-port
    startupProbe: {httpGet: {host: "127.0.0.1", port: 2381}}
    ports:
    - containerPort: 2381
      name: probe-port
`
	before := etcdflags.With(t.TempDir(), "etcd", map[string]string{etcdflags.Manifest: pod})
	const metrics, old = "listen-metrics-urls=", "http://127.0.0.1:2381"
	for setting, changes := range map[string][]string{
		metrics + "http://192.0.2.1:2381":              {"127.0.0.1", "192.0.2.1"},
		metrics + "http://127.0.0.2:2381":              {"127.0.0.1", "127.0.0.2"},
		metrics + "http://0.0.0.0:9379":                {old, "http://0.0.0.0:9379", "2381", "9379"},
		metrics + "http://192.0.2.1:2381," + old:       {old, "http://192.0.2.1:2381," + old},
		"advertise-client-urls=https://192.0.2.2:2379": {"192.0.2.1", "192.0.2.2"},
		metrics + "https://127.0.0.1:2381":             nil,
		metrics:                                        nil,
	} {
		name, value, _ := strings.Cut(setting, "=")
		after, err := before.Set(name, value)
		if changes == nil {
			expect.Contains(t, err, "kubelet probes etcd at "+old)
		} else if expect.NoError(t, err); after.Text(etcdflags.Manifest) != strings.NewReplacer(changes...).Replace(pod) {
			t.Errorf("%s:\n%s", setting, after.Text(etcdflags.Manifest))
		}
	}
}
