package audit

import (
	"cmp"
	"context"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/status/jobname"
)

// Patterns for the commands and the usual names of jobs that back up etcd. The name pattern excludes jobs such as
// etcd-backup-cleanup.
var (
	savingCommand = regexp.MustCompile(`\bsnapshot save\b|--once[= ]` + string(jobname.Snapshot) + `\b|bin/etcd[-_](backup|snapshot)\b`)
	savingName    = regexp.MustCompile(`\betcd[-_](backup|snapshot)$`)
)

// savesEtcd reports whether a job backs up etcd, judging by its name and its commands.
func savesEtcd(name, commands string) bool {
	return savingName.MatchString(name) || savingCommand.MatchString(commands)
}

// readCronJobs records the CronJobs that back up etcd. It ignores errors.
func (o *observation) readCronJobs(ctx context.Context, api *kube) {
	for next := ""; ; {
		var page batchv1.CronJobList
		if err := api.read(ctx, &page, "/apis/batch/v1/cronjobs", url.Values{"limit": {pageSize}, "continue": {next}}); err != nil {
			return
		}

		for i := range page.Items {
			if job := &page.Items[i]; savesEtcd(job.Name, commandsOf(job)) {
				o.schedules = append(o.schedules, newSchedule(job))
			}
		}

		next = page.Continue
		if next == "" {
			return
		}
	}
}

// readDaemonSets records the etcdha DaemonSets that have no ready Pod. It ignores errors.
func (o *observation) readDaemonSets(ctx context.Context, api *kube) {
	var list appsv1.DaemonSetList
	ofDaemon := url.Values{"labelSelector": {"app.kubernetes.io/name=etcdha,app.kubernetes.io/component=daemon"}}
	if err := api.read(ctx, &list, "/apis/apps/v1/daemonsets", ofDaemon); err != nil {
		return
	}

	for _, d := range list.Items {
		s := schedule{name: "DaemonSet " + d.Namespace + "/" + d.Name}
		switch {
		case d.Status.ObservedGeneration == 0 || d.Status.NumberReady > 0: // the DaemonSet was just created, or is working
			continue
		case d.Status.DesiredNumberScheduled == 0:
			s.paused = "it has no Pod, because no node is eligible to run one"
			s.resume = advice.Hintf("on each control-plane node without the label %s: %s",
				controlPlaneLabel, advice.Command("kubeadm init phase mark-control-plane"))
		default:
			s.paused = "none of its Pods is ready"
			s.resume = advice.Commandf("kubectl -n %s describe daemonset %s", d.Namespace, d.Name).Hint()
		}
		o.idleDaemonSets = append(o.idleDaemonSets, s)
	}
}

func commandsOf(job *batchv1.CronJob) string {
	var words []string
	for _, c := range job.Spec.JobTemplate.Spec.Template.Spec.Containers {
		words = slices.Concat(words, c.Command, c.Args)
	}
	return strings.Join(words, " ")
}

func newSchedule(job *batchv1.CronJob) schedule {
	s := schedule{name: "CronJob " + job.Namespace + "/" + job.Name}
	if job.Spec.Suspend != nil && *job.Spec.Suspend {
		s.paused = "it is suspended"
		s.resume = advice.Commandf(`kubectl -n %s patch cronjob %s -p '{"spec":{"suspend":false}}'`, job.Namespace, job.Name).Hint()
	}
	return s
}

// Glob patterns for the cron files and enabled systemd timers of a host.
var (
	cronFiles = []string{
		"etc/crontab", "etc/cron.d/*", "var/spool/cron/*", "var/spool/cron/crontabs/*", "etc/cron.hourly/*", "etc/cron.daily/*",
	}
	enabledTimers = "etc/systemd/system/*.wants/*.timer"
)

// schedules returns the cron jobs and enabled systemd timers of a host that back up etcd.
func (f *files) schedules(root, host string) []schedule {
	var all []schedule
	add := func(kind, file, name, commands string) {
		if savesEtcd(name, commands) {
			all = append(all, schedule{name: kind + " " + filepath.Base(file) + " on " + host, host: host})
		}
	}

	for _, pattern := range cronFiles {
		for _, file := range f.glob(filepath.Join(root, pattern)) {
			add("cron file", file, "", f.readUncommented(file))
		}
	}

	for _, timer := range f.glob(filepath.Join(root, enabledTimers)) {
		service, _ := within(f, func() (*systemdunit.Service, error) { return startedBy(root, filepath.Base(timer)), nil })
		if service != nil {
			words := slices.Concat(service.List("ExecStartPre"), service.List("ExecStart"), service.List("ExecStartPost"))
			add("systemd timer", timer, strings.TrimSuffix(service.Name, ".service"), strings.Join(words, " "))
		}
	}

	return all
}

// startedBy returns the service that a systemd timer starts, or nil if either unit is missing or masked.
func startedBy(root, name string) *systemdunit.Service {
	units := systemdunit.Host{FS: os.DirFS(root)}
	timer := units.Lookup(name)
	if timer == nil {
		return nil
	}
	return units.Lookup(cmp.Or(timer.Setting("Unit"), strings.TrimSuffix(name, ".timer")+".service"))
}

func (f *files) glob(pattern string) []string {
	found, err := within(f, func() ([]string, error) { return filepath.Glob(pattern) })
	if err != nil {
		return nil
	}
	return found
}

// comments matches the lines that start with # or a semicolon.
var comments = regexp.MustCompile(`(?m)^\s*[#;].*$`)

// readUncommented returns the text of a file without its comments, or "" if it cannot be read.
func (f *files) readUncommented(file string) string {
	data, _ := f.read(file)
	return comments.ReplaceAllString(string(data), "")
}
