package jobs

import (
	"context"
	"errors"
	"time"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// known is a cached backup.
type known struct {
	id, lineage   string
	status.Backup        // its ID is empty if the backup could never be read
	member        string // id of its member, in hex
	cluster       string // etcd's id of its cluster, in hex
	history       snapshot.Period
	asConfigured  bool
	manifest      *snapshot.Backup  // kept only if changes are captured
	objects       snapshot.Manifest // only the names and sizes of its objects
	isWhole       bool              // those were listed

	records int    // number of its records when it was read
	newest  string // name of the last record
	err     error  // why it could not be read completely
}

// changed reports whether a backup has to be read. Objects are never overwritten, so only new records and lost objects change it.
// A backup that could not be read is read again each time.
func (k *known) changed(l snapshot.Listing) bool {
	if k == nil || k.err != nil {
		return true
	}
	return k.records != l.Records || k.newest != l.Newest || k.isWhole != l.HasObjectsOf(&k.objects)
}

func (k *known) key() string { return k.lineage + "/" + k.id }

// know reads a backup and its reports. What cannot be read keeps the values of before.
func (w *Worker) know(ctx context.Context, c *vault, l snapshot.Listing, before *known) (k *known) {
	if before == nil {
		before = &known{}
	}
	k = &known{id: l.ID, lineage: l.Lineage, records: l.Records, newest: l.Newest,
		Backup: before.Backup, member: before.member, cluster: before.cluster, history: before.history,
		asConfigured: before.asConfigured, manifest: before.manifest}
	defer fail.Recover(w.Log, &k.err)
	b, err := c.Read(ctx, l)
	if err != nil {
		k.err = err
		return k
	}
	k.member, k.cluster, k.history, k.asConfigured = b.Member.ID, b.Cluster.ID, b.Period(), w.asConfigured(l, b)
	if len(w.cluster.Capture) > 0 {
		k.manifest = b
	}
	var members []string
	for _, m := range b.Members {
		members = append(members, m.Name)
	}
	k.Backup = status.Backup{
		Suspicious: suspicious(b), Members: append(members, b.Member.Name),
		ID: b.ID, Lineage: b.Cluster.Lineage, Emergency: b.Kind == snapshot.KindEmergency,
		Started: b.Started, Finished: b.Finished, Revision: b.Revision,
		DBSize: b.DB.Size, StoredSize: b.Stored.Size, Member: b.Member.Name,
		Rung: status.Listed, Held: b.Held(), Encrypted: b.Encryption != nil,
		Verified: before.Verified, Rehearsed: before.Rehearsed, Rehearsal: before.Rehearsal, RehearsalTime: before.RehearsalTime,
	}
	if before.ID != "" {
		k.Rung = before.Rung
	}
	k.objects, k.isWhole = snapshot.Manifest{Stored: b.Stored, Files: b.Files}, l.HasObjectsOf(b.Manifest)
	if k.err = k.prove(ctx, c, b); k.err == nil && !k.isWhole {
		k.err = k.checkData(ctx, c, b)
	}
	return k
}

// checkData marks a backup as damaged if its data are gone, as after a lifecycle rule by size. A listing alone does not show
// that, because it is not atomic.
func (k *known) checkData(ctx context.Context, c *vault, b *snapshot.Backup) error {
	_, err := c.Decrypts(ctx, b)
	switch {
	case errors.Is(err, fail.ErrVerification):
		k.Rung = status.Failed
	case !errors.Is(err, seal.ErrNoIdentity):
		return err
	}
	return nil
}

// suspicious returns why a backup is not trusted, or "".
func suspicious(b *snapshot.Backup) string {
	if b.Trusted() {
		return ""
	}
	return b.Suspicious
}

// prove reads from the reports how well a backup is proven. After an error, nothing is changed.
func (k *known) prove(ctx context.Context, c *vault, b *snapshot.Backup) error {
	verified, err := c.LatestReport(ctx, b, snapshot.ReportVerification)
	rehearsed, rehearsedErr := c.LatestReport(ctx, b, snapshot.ReportRehearsal)
	if err := errors.Join(err, rehearsedErr); err != nil {
		return err
	}
	k.Rung, k.Verified, k.Rehearsed, k.Rehearsal, k.RehearsalTime = status.Listed, time.Time{}, time.Time{}, nil, time.Time{}
	if verified != nil && verified.Sound() {
		k.Rung = status.Sampled
		if verified.Reached(snapshot.RungStructure) {
			k.Rung, k.Verified = status.Verified, verified.Time
		}
	}
	if rehearsed != nil {
		k.Rehearsal, k.RehearsalTime = stages(rehearsed.Checks), rehearsed.Time
	}
	if rehearsed != nil && rehearsed.Sound() {
		k.Rung, k.Rehearsed = status.Rehearsed, rehearsed.Time
		if rehearsed.Time.After(k.Verified) { // a rehearsal verifies the backup first
			k.Verified = rehearsed.Time
		}
	}
	if damaged(verified, rehearsed) || damaged(rehearsed, verified) {
		k.Rung = status.Failed
	}
	return nil
}

// damaged reports whether a report found damage, and the other report has not disproved that since. A report that covers
// only the stored bytes cannot disprove it. Names of reports are in the order of time.
func damaged(r, other *snapshot.Report) bool {
	if r == nil || r.Sound() {
		return false
	}
	deep := other != nil && (other.Kind == snapshot.ReportRehearsal || other.Reached(snapshot.RungStructure))
	return !deep || !other.Sound() || other.Name < r.Name
}

func stages(checks snapshot.Checks) []status.Stage {
	var out []status.Stage
	for _, c := range checks {
		out = append(out, status.Stage{Name: c.Name, Verdict: string(c.Verdict), Detail: c.Detail, Seconds: c.Seconds})
	}
	return out
}
