package hostservice

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/status/jobname"
)

// "etcdha init" writes one of these lines into a configuration. A user who comments out the second one does not get the first one.
const (
	postponedAudit = `# audit: {schedule: "30 6 * * *"}  # for a control plane of three nodes or more`
	scheduledAudit = `audit: {schedule: "30 6 * * *"}  # is the control plane highly available?`
)

// AuditLine returns the line for the audit job in a new configuration.
func AuditLine(isScheduled bool) string {
	if isScheduled {
		return scheduledAudit
	}
	return postponedAudit
}

// HasPostponedAudit reports whether "etcdha init" has left the audit job in a configuration file commented out, and the user has not
// decided about that job since.
func HasPostponedAudit(file string) bool { return withAudit(file) != "" }

// ScheduleAudit turns on a postponed audit job; see [HasPostponedAudit]. The rest of the file stays the same.
func ScheduleAudit(file string) error {
	edited := withAudit(file)
	if edited == "" {
		return nil
	}
	return host.WriteFile(file, edited)
}

// withAudit returns the text of a configuration with its postponed audit job turned on, or "" if it has no such job.
func withAudit(file string) string {
	old, err := textfile.Read(file)
	if err != nil || !strings.Contains(string(old), postponedAudit) {
		return ""
	}
	edited := strings.Replace(string(old), postponedAudit, scheduledAudit, 1)

	// The result is invalid if the user has added an audit job, or has rearranged the file.
	options := config.WithoutSecrets()
	options.ReadConfig = func(string) ([]byte, error) { return []byte(edited), nil }
	f, err := config.Read(file, options)
	if err != nil || !slices.ContainsFunc(f.Clusters, func(c config.Cluster) bool { return c.Has(jobname.Audit) }) {
		return ""
	}
	return edited
}
