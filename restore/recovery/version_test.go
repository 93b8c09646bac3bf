package recovery

import (
	"regexp"
	"strings"
	"testing"
)

func TestPlanComparesVersions(t *testing.T) {
	const refusal = "etcd 3.6.5 cannot start with data from etcd 3.7"
	for name, c := range map[string]struct {
		hosts, servers, storage string
		goesBack                bool
		want                    string
	}{
		"too old":             {"empty", "3.6.5", "3.7.0", false, "^m1: " + refusal},
		"3.5 starts":          {"empty", "3.5.10", "3.7.0", false, "restore backup .*<nil>: $"},
		"one is too old":      {"empty, empty, empty", "3.6.5,3.7.0,3.7.0", "3.7.0", false, "--name=m2 .*m1: " + refusal},
		"the oldest is first": {"empty, empty", "3.7.0,3.6.5", "3.6.0", false, "--name=m2 .*<nil>: $"},
		"unknown":             {"empty, empty", "3.7.0,", "3.7.0", false, "<nil>: The version of etcd on m2 is unknown"},
		"any etcd starts":     {"empty", "", "3.6.0", false, "<nil>: $"},
		"no restore":          {"whole off", "3.6.5", "3.7.0", false, "start etcd.*<nil>: $"},
		"a rollback":          {"whole", "3.6.5", "3.7.0", true, "^m1: " + refusal},
		"it loses a voter": {"whole, whole", "3.7.0,3.6.5", "3.7.0",
			true, "^the rollback would remove healthy voters from the cluster: m2: " + refusal},
	} {
		v := world(c.hosts)
		v.Backup.Content.Storage = c.storage
		for i, version := range strings.Split(c.servers, ",") {
			v.Hosts[i].Etcd.Server.Version = version
		}
		if c.goesBack {
			v.Rollback, _, _ = v.observed().BeginRollback(Rollback{At: "noon"}, installed)
		}
		got := v.describe()
		if plan, err := v.plan(); err == nil {
			got += v.UnknownVersions(plan)
		}
		if !regexp.MustCompile("(?s)" + c.want).MatchString(got) {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}
