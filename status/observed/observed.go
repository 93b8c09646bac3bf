// Package observed converts manifests, reports and member states to the values that package status judges. The daemon,
// the audit and etcdha member status all use this package, so that they assess a backup in the same way.
package observed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
)

// Backup returns what the manifest says about a backup. The backup's level of verification is [status.Listed] until
// [Prove] has read the reports of later checks.
func Backup(b *snapshot.Backup) status.Backup {
	seen := status.Backup{
		ID: b.ID, Lineage: b.Cluster.Lineage, Emergency: b.Kind == snapshot.KindEmergency,
		Started: b.Started, Finished: b.Finished, Revision: b.Revision,
		DBSize: b.DB.Size, StoredSize: b.Stored.Size, Member: b.Member.Name,
		Rung: status.Listed, Held: b.Held(), KubeSystem: b.KubeSystem, Writer: writer(b),
	}

	for _, m := range b.Members {
		seen.Members = append(seen.Members, m.Name)
		if !m.Learner {
			seen.Voters = append(seen.Voters, m.ID)
		}
	}
	slices.Sort(seen.Voters)
	seen.Members = append(seen.Members, b.Member.Name)

	seen.Kubernetes = b.Values.HasKubernetes()
	seen.HostKeys = string(clusterkeys.None)
	if b.Files != nil {
		seen.HostKeys = b.Files.Keys
	}

	if !b.Trusted() {
		seen.Suspicious = b.Suspicious
	}
	if b.Encryption != nil {
		seen.Encrypted = true
		seen.Recipients = b.Encryption.Recipients
	}
	return seen
}

// writer returns the value of [status.Backup.Writer]. Old manifests do not name the host.
func writer(b *snapshot.Backup) string {
	by := "by etcdha " + b.Etcdha
	if b.Origin != nil && b.Origin.Host != "" {
		by = "on " + b.Origin.Host + " " + by
	}
	return text.Line(by)
}

// Identity returns an observation with only the member data that [status.FindLost] and [status.JudgeDaemons] need.
func Identity(o *membership.Observation) status.Observation {
	seen := status.Observation{ID: fmt.Sprintf("%x", o.ClusterID), Revision: o.Revision()}
	for _, m := range o.Listed() {
		seen.Members = append(seen.Members, status.Member{ID: m.ID.String(), Name: m.Name, Learner: m.Learner, Healthy: o.Health(m).IsUp()})
	}
	return seen
}

// CheckObjects marks a backup as damaged if an object listed in its manifest is missing or has the wrong size. A
// bucket's lifecycle rule can cause such damage.
func CheckObjects(ctx context.Context, c *snapshot.Catalog, b *snapshot.Backup, seen *status.Backup) error {
	lacks, err := c.LacksObjects(ctx, b)
	if lacks {
		seen.Rung = status.Failed
	}
	return err
}

// Prove reads the verification and rehearsal reports of backup b, and records their results in seen. If Prove returns
// an error, seen is unchanged.
func Prove(ctx context.Context, c *snapshot.Catalog, b *snapshot.Backup, seen *status.Backup) error {
	verified, err := c.LatestReport(ctx, b, snapshot.ReportVerification)
	rehearsed, rehearsedErr := c.LatestReport(ctx, b, snapshot.ReportRehearsal)
	if err := errors.Join(err, rehearsedErr); err != nil {
		return err
	}

	seen.Rung = status.Listed
	seen.Verified = time.Time{}
	seen.Rehearsed = time.Time{}
	seen.Rehearsal = nil
	seen.RehearsalTime = time.Time{}
	seen.Encryption = status.Stage{}

	if verified != nil && verified.Sound() {
		seen.Rung = status.Sampled
		if verified.Reached(snapshot.RungStructure) {
			seen.Rung = status.Verified
			seen.Verified = verified.Time
		}
	}

	if rehearsed != nil {
		seen.Rehearsal = stages(rehearsed.Checks)
		seen.RehearsalTime = rehearsed.Time
	}
	for _, stage := range seen.Rehearsal {
		if stage.Name == snapshot.RungEncryption {
			seen.Encryption = stage
		}
	}

	if rehearsed != nil && rehearsed.Sound() {
		seen.Rung = status.Rehearsed
		seen.Rehearsed = rehearsed.Time
		if rehearsed.Time.After(seen.Verified) { // a rehearsal verifies the backup first
			seen.Verified = rehearsed.Time
		}
	}

	if showsDamage(verified, rehearsed) || showsDamage(rehearsed, verified) {
		seen.Rung = status.Failed
	}
	return nil
}

// showsDamage reports whether report r found damage that the other report does not disprove. To disprove the damage, the
// other report must be newer than r, must have found no damage, and must have checked more than the checksums of the
// stored bytes. Report names sort in chronological order.
func showsDamage(r, other *snapshot.Report) bool {
	if r == nil || r.Sound() {
		return false
	}
	deep := other != nil && (other.Kind == snapshot.ReportRehearsal || other.Reached(snapshot.RungStructure))
	return !deep || !other.Sound() || other.Name < r.Name
}

func stages(checks snapshot.Checks) []status.Stage {
	var out []status.Stage
	for _, c := range checks {
		out = append(out, status.Stage{
			Name: c.Name, Verdict: string(c.Verdict), Detail: c.Detail, Seconds: c.Seconds,
			LacksKeys: c.LacksKeys, FilesUnread: c.FilesUnread,
		})
	}
	return out
}
