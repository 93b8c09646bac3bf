package recovery

import (
	"errors"
	"fmt"
	"regexp"
	"testing"

	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

func TestPlanComparesKeys(t *testing.T) {
	const name, up, fine = "aescbc:k1", "whole, whole", "warned: <nil>$"
	kept := kubernetes.KeyUse{Name: name, Objects: 2, Fingerprints: []string{"1"}, File: "/old.yaml"}
	unkept := kubernetes.KeyUse{Name: name, Objects: 2, Unread: 2}
	same, other, rotated := kubernetes.Keyring{name: {"2", "1"}}, kubernetes.Keyring{name: {"2"}}, kubernetes.Keyring{"aescbc:k2": {"2"}}

	for story, c := range map[string]struct {
		hosts    string
		goesBack bool
		use      kubernetes.KeyUse
		keys     kubernetes.Keyring
		want     string
	}{
		"rotated out":     {up, true, kept, rotated, "^the rollback .* m2 lacks the key aescbc:k1 .*files backup --print /old.yaml"},
		"not kept either": {up, true, unkept, rotated, "^the rollback .*files ID --print /keys.yaml"},
		"name reused":     {up, true, kept, other, "^the rollback .* a different key named aescbc:k1"},
		"key added":       {up, true, kept, same, fine},
		"unknown host":    {up, true, kept, nil, fine},
		"unknown key":     {up, true, unkept, other, fine},
		"API is down":     {"whole off, whole off", true, kept, rotated, "restore backup .*warned: .* m2 lacks the key"},
		"disaster":        {"empty, empty", false, kept, rotated, "restore backup .*warned: .* m2 lacks the key"},
		"no restore":      {"whole off, whole off", false, kept, rotated, fine},
		"trial":           {up, false, unkept, same, "warned: a new host needs the key aescbc:k1"},
		"good trial":      {up, false, kept, same, fine},
	} {
		v := world(c.hosts)
		v.Backup.Content.Encryption, v.Backup.Content.KeptFiles = []kubernetes.KeyUse{c.use}, []string{kept.File}
		v.Hosts[1].APIServer.Keys, v.Hosts[1].APIServer.KeysFile = c.keys, "/keys.yaml"
		if c.goesBack {
			v.Rollback, _, _ = v.observed().BeginRollback(Rollback{At: "noon"}, installed)
		}

		got := v.describe()
		if plan, err := v.plan(); err == nil {
			got += fmt.Sprint("warned: ", errors.Join(v.MissingKeys(plan)...))
		}
		if !regexp.MustCompile("(?s)" + c.want).MatchString(got) {
			t.Errorf("%s:\n%s", story, got)
		}
	}
}
