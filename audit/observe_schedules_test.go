package audit

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
)

// Backups of etcd are recognised in the CronJobs of any tool. Jobs that verify or restore do not count.
func TestCronJobs(t *testing.T) {
	c := newCluster(t)
	job := func(name, command, spec string) string {
		return `{"metadata":{"namespace":"ops","name":"` + name + `"},"spec":{` + spec +
			`"jobTemplate":{"spec":{"template":{"spec":{"containers":[{"command":["sh","-c"],"args":["` + command + `"]}]}}}}}}`
	}
	c.objects["/apis/batch/v1/cronjobs"] = `{"items":[` + job("nightly", "etcdctl --endpoints=$E snapshot save /backup/db", "") + `,` +
		job("etcdha-production-snapshot", "etcdha daemon --once=snapshot",
			`"suspend":true,`) + `,` + job("etcdha-production-verify", "etcdha daemon --once=verify", "") + `,` +
		job("etcd-backup", "/run.sh", "") + `,` + job("etcd-backup-cleanup", "/run.sh", "") + `,` + job("db-backup", "pg_dump", "") + `]}`

	seen := &observation{missing: make(map[part]string)}
	if err := seen.observeKubernetes(t.Context(), Options{Kubeconfig: c.kubeconfig(t)}); err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, s := range seen.schedules {
		got = append(got, s.name+" "+s.paused)
	}
	want := []string{"CronJob ops/nightly ", "CronJob ops/etcdha-production-snapshot it is suspended", "CronJob ops/etcd-backup "}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, expected %q", got, want)
	}
}

// The DaemonSet of the daemon takes no backups without a Pod, although the store has a recent record of it.
func TestDaemonSetWithoutPods(t *testing.T) {
	for state, want := range map[string]string{
		`{}`: "",
		`{"observedGeneration":1,"desiredNumberScheduled":3,"numberReady":1}`: "",
		`{"observedGeneration":1,"desiredNumberScheduled":3}`:                 "DaemonSet ops/etcdha takes no backups: none of its Pods is ready",
		`{"observedGeneration":1}`: "DaemonSet ops/etcdha takes no backups: " +
			"it has no Pod, because no node is eligible to run one",
	} {
		c := newCluster(t)
		c.objects["/apis/apps/v1/daemonsets"] = `{"items":[{"metadata":{"namespace":"ops","name":"etcdha"},"status":` + state + `}]}`
		seen := &observation{at: now, missing: make(map[part]string),
			stores: []store{{lastSave: status.Record{Instance: "cp-1", Slot: now.Add(-time.Hour)}}}}
		if err := seen.observeKubernetes(t.Context(), Options{Kubeconfig: c.kubeconfig(t)}); err != nil {
			t.Fatal(err)
		}
		var r Result
		judgeScheduled(seen, &r)
		got := ""
		for _, f := range r.Findings {
			got += f.Text
		}
		if got != want {
			t.Errorf("%s: got %q, expected %q", state, got, want)
		}
	}
}

// Schedules of a host are in files of cron and systemd. A timer that is not enabled, and lines that are comments, start
// nothing.
func TestSchedulesOfAHost(t *testing.T) {
	root := t.TempDir()
	write(t, root, map[string]string{
		"etc/cron.d/backups": "# hourly\n7 * * * * root ETCDCTL_API=3 etcdctl snapshot save /var/backups/etcd.db\n",
		"etc/crontab": "#7 * * * * root etcdctl snapshot save /var/backups/etcd.db\n" +
			"5 5 * * * root find /srv/etcd-backup -mtime +9 -delete\n",
		"usr/lib/systemd/system/save.timer":          "[Timer]\nOnCalendar=hourly\nUnit=etcd.service\n",
		"usr/lib/systemd/system/etcd.service":        "[Service]\nExecStart=/usr/bin/etcdha snapshot save --store /var/backups\n",
		"usr/lib/systemd/system/etcd-backup.timer":   "[Timer]\nOnCalendar=hourly\n",
		"usr/lib/systemd/system/etcd-backup.service": "[Service]\nExecStart=/usr/local/bin/backup\n",
	})

	enabled := filepath.Join(root, "etc/systemd/system/timers.target.wants")
	if err := os.MkdirAll(enabled, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(filepath.Join(root, "usr/lib/systemd/system/save.timer"), filepath.Join(enabled, "save.timer")); err != nil {
		t.Fatal(err)
	}

	f := &files{t.Context(), slog.New(slog.DiscardHandler)}
	want := []schedule{{name: "cron file backups on cp-1", host: "cp-1"}, {name: "systemd timer save.timer on cp-1", host: "cp-1"}}
	if diff := cmp.Diff(want, f.schedules(root, "cp-1"), cmp.AllowUnexported(schedule{})); diff != "" {
		t.Errorf("schedules (-want +got):\n%s", diff)
	}
}

// A timer and its service are read as systemd reads them.
func TestTimersFollowTheRulesOfSystemd(t *testing.T) {
	const (
		etc, lib = "etc/systemd/system/", "lib/systemd/system/"
		saves    = "[Service]\nExecStart=etcdctl snapshot save /db\n"
		cleans   = "[Service]\nExecStart=\nExecStart=rm /db\n"
	)
	for _, c := range []struct {
		name  string
		files map[string]string
		want  int
	}{
		{"template", map[string]string{lib + "a@.service": saves}, 1},
		{"continued line", map[string]string{lib + "a@1.service": "[Service]\nExecStart=etcdctl snapshot \\\n  save /db\n"}, 1},
		{"spaces around =", map[string]string{etc + "a@1.timer": "[Timer]\nUnit = b.service\n", lib + "b.service": saves}, 1},
		{"drop-in of the timer", map[string]string{etc + "a@.timer.d/x.conf": "[Timer]\nUnit=b@%i.service\n", lib + "b@1.service": saves}, 1},
		{"drop-in that saves", map[string]string{lib + "a@1.service": cleans, etc + "a@1.service.d/x.conf": saves}, 1},
		{"drop-in that replaces the command", map[string]string{lib + "a@1.service": saves, etc + "a@1.service.d/x.conf": cleans}, 0},
		{"masked service", map[string]string{lib + "a@1.service": saves, etc + "a@1.service": ""}, 0},
		{"masked timer", map[string]string{lib + "a@1.service": saves, etc + "a@1.timer": ""}, 0},
		{"description", map[string]string{lib + "a@1.service": "[Unit]\nDescription=Clean up after snapshot save\n" + cleans}, 0},
	} {
		root := t.TempDir()
		write(t, root, map[string]string{lib + "a@.timer": "[Timer]\nOnCalendar=hourly\n", etc + "timers.target.wants/a@1.timer": ""})
		write(t, root, c.files)
		f := &files{t.Context(), slog.New(slog.DiscardHandler)}
		if got := f.schedules(root, "cp-1"); len(got) != c.want {
			t.Errorf("%s: got %v, expected %d schedules", c.name, got, c.want)
		}
	}
}

// A virtual IP is known by the programs that move it.
func TestVirtualIPs(t *testing.T) {
	root := t.TempDir()
	write(t, root, map[string]string{
		"etc/keepalived/keepalived.conf": "vrrp_instance VI_1 {\n  interface eth0\n" +
			"  virtual_ipaddress {\n    192.0.2.100/24 dev eth0\n    2001:db8::64\n  }\n}\n",
		"etc/other.conf": "virtual_ipaddress { 192.0.2.101 }\n",
	})
	f := &files{t.Context(), slog.New(slog.DiscardHandler)}

	for _, c := range []struct {
		args []string
		want []string
	}{
		{[]string{"/usr/sbin/keepalived", "--dont-fork"}, []string{"192.0.2.100", "2001:db8::64"}},
		{[]string{"keepalived", "-f", "/etc/other.conf"}, []string{"192.0.2.101"}},
		{[]string{"keepalived", "--use-file=/etc/missing.conf"}, nil},
	} {
		if got := f.virtualIPs(process{args: c.args, root: root}); !slices.Equal(got, c.want) {
			t.Errorf("%v: got %v, expected %v", c.args, got, c.want)
		}
	}

	c := newCluster(t)
	c.objects["/api/v1/pods"] = `{"items":[{"metadata":{"namespace":"kube-system"},` +
		`"spec":{"containers":[{"image":"ghcr.io/kube-vip/kube-vip:v1.0.1",` +
		`"args":["manager"],"env":[{"name":"address","value":"2001:db8::100,192.0.2.100"}]}]}}]}`
	seen := &observation{missing: make(map[part]string)}
	if err := seen.observeKubernetes(t.Context(), Options{Kubeconfig: c.kubeconfig(t)}); err != nil {
		t.Fatal(err)
	}

	for _, address := range []string{"2001:db8::100", "192.0.2.100"} {
		if got := seen.virtualIPs[address]; !slices.Equal(got, []string{"cp-1.example.com"}) {
			t.Errorf("kube-vip: %v", seen.virtualIPs)
		}
	}
}

// Backups show whether old revisions are removed between them.
func TestCompactionInBackups(t *testing.T) {
	backup := func(hour int, revision, compacted int64) *snapshot.Backup {
		return &snapshot.Backup{
			Manifest: &snapshot.Manifest{Started: now.Add(time.Duration(hour) * time.Hour), Revision: revision, CompactRevision: compacted},
		}
	}
	for _, c := range []struct {
		name    string
		backups []*snapshot.Backup
		want    string
	}{
		{"one backup", []*snapshot.Backup{backup(0, 100, 50)}, "false 0s"},
		{"compacted between them", []*snapshot.Backup{backup(0, 100, 50), backup(1, 200, 150)}, "true 0s"},
		{"never compacted", []*snapshot.Backup{backup(0, 100, 0), backup(24, 200, 0), backup(72, 300, 0)}, "false 72h0m0s"},
		{"not since yesterday", []*snapshot.Backup{backup(0, 100, 50), backup(24, 200, 150), backup(48, 300, 150)}, "true 24h0m0s"},
		{"nobody writes", []*snapshot.Backup{backup(0, 100, 50), backup(72, 100, 50)}, "false 0s"},
	} {
		d := newDatabase(c.backups, c.backups[len(c.backups)-1])
		if got := fmt.Sprint(d.compacts, d.uncompactedFor); got != c.want {
			t.Errorf("%s: %s, expected %s", c.name, got, c.want)
		}
	}
}
