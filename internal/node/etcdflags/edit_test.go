package etcdflags_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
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
		{"auto-compaction-retention=1", config, "name: m1\nauto-compaction-retention: «8h|\"1\"»\n"},
		{"log-outputs=stderr,stdout", config, "log-outputs:«\n- default| [stderr,stdout]»\nname: m1\n"},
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
