package observe

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/hidden"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/observed"
)

// Backup describes the backup that a restore from the stores would use. It skips the backups in q.Damaged. urls lists all
// stores, and the result identifies a store by its index in that list.
func Backup(ctx context.Context, stores *source.Stores, urls []string, q recovery.Query) (*recovery.Backup, error) {
	identify := func(s source.Store) recovery.Store {
		return recovery.Store{Index: slices.Index(urls, s.URL), Place: source.Place(s.URL)}
	}
	isDamaged := func(s source.Store, l snapshot.Listing) bool {
		return slices.Contains(q.Damaged, recovery.Copy{Store: identify(s).Index, ID: l.ID})
	}
	choice, err := choose(ctx, stores, q.At, isDamaged)
	if err != nil {
		return nil, err
	}

	found, err := describe(ctx, choice.Catalog, choice.Backup)
	if err != nil {
		return nil, err
	}
	found.IsUnjudged, err = hasOneLineage(ctx, *choice.Catalog)
	if err != nil {
		return nil, err
	}

	found.Store = identify(choice.Store)
	found.Log = logOf(choice)
	found.End = choice.End()
	found.HasBranched = q.At == "" && choice.HasBranched()
	for _, other := range choice.Copies {
		found.Copies = append(found.Copies, identify(other.Store))
	}

	for _, later := range choice.Later {
		if !later.Trusted() {
			found.Suspicious = append(found.Suspicious, observed.Backup(later))
		}
	}
	found.Suspicious = withoutMiddle(found.Suspicious)

	for _, p := range stores.Failed {
		found.Failed = append(found.Failed, slices.Index(urls, p.URL))
	}
	addPassed(found, choice)

	if q.At != "" {
		endAt(found, choice, q.At)
	} else {
		found.Alternatives = alternatives(ctx, choice)
	}
	return found, nil
}

// withoutMiddle shortens a list of backups, so that the report stays small. Where consecutive backups belong to the same
// lineage, it keeps only the first and the last.
func withoutMiddle(all []status.Backup) (kept []status.Backup) {
	for i, b := range all {
		isInner := i > 0 && i < len(all)-1
		if !isInner || all[i-1].Lineage != b.Lineage || all[i+1].Lineage != b.Lineage {
			kept = append(kept, b)
		}
	}
	return kept
}

// alternatives describes the backups that the operator may want in place of the newest state.
func alternatives(ctx context.Context, choice *source.Choice) (all []recovery.Alternative) {
	add := func(brief, format string, args ...any) {
		detail := advice.Hintf(format, args...)
		all = append(all, recovery.Alternative{Brief: brief, Detail: detail.Text, Commands: detail.Commands})
	}

	if b := choice.Outlived(); b != nil && !b.HasLostKubernetes(choice.Backup) {
		add("the newer, suspicious backup "+b.ID,
			"suspicious backups of more than a day: the newest is %s, which %s. To use it, first run: %s",
			b.ID, b.Suspicious, advice.Command("etcdha snapshot accept "+b.ID))
	}

	// Best effort: credentials may cover only one cluster name.
	other := source.FindOtherName(ctx, slog.New(slog.DiscardHandler), choice.Catalog, choice.Backup)
	if other != nil && other.Newest.Started.After(choice.Until) {
		add("the newer backup "+other.Newest.ID+" under the name "+other.Name,
			"the newer backup %s under the name %[2]s. To use it, add --cluster %[2]s", other.Newest.ID, other.Name)
	}

	moved := choice.BeforeMoves(ctx)
	if b := choice.OtherLineage(ctx); b != nil && b.IsRivalOf(choice.Backup) {
		moved = slices.DeleteFunc(moved, func(last *snapshot.Backup) bool { return last.ID == b.ID })
		add("backup "+b.ID+" of another cluster", "backup %s of another cluster with this name, from %s. To use it, add --cluster %s/%s",
			b.ID, b.Writer(), b.Cluster.Name, b.Cluster.Lineage)
	}

	slices.SortFunc(moved, func(a, b *snapshot.Backup) int { return b.Started.Compare(a.Started) })
	for _, b := range moved {
		add("backup "+b.ID+" from other addresses",
			"backup %s from %s, the last before the addresses changed. To use it, run: %s",
			b.ID, b.Writer(), advice.Commandf("etcdha snapshot get %s backup.db && etcdha recover backup.db", b.ID))
	}
	return all
}

// choose selects the state at the moment of a rollback, or the newest state if no moment is given.
func choose(ctx context.Context, s *source.Stores, at string, isDamaged func(source.Store, snapshot.Listing) bool) (*source.Choice, error) {
	if at == "" {
		return s.Choose(ctx, source.Query{Ref: source.Now, Unattended: true, Skip: isDamaged})
	}

	choice, err := chooseMoment(ctx, s, at)
	if err == nil && isDamaged(choice.Store, snapshot.Listing{ID: choice.Backup.ID}) {
		return nil, fail.Verificationf("backup %s is damaged", choice.Backup.ID)
	}
	return choice, err
}

// addPassed adds the skipped stores and backups to the report, each with its reason.
func addPassed(found *recovery.Backup, choice *source.Choice) {
	for _, p := range choice.Passed {
		if p.ID == "" {
			found.FailedStores = append(found.FailedStores, fmt.Sprintf("%s, which may have newer data: %v", source.Place(p.URL), p.Reason))
		} else {
			found.Passed = append(found.Passed, fmt.Sprintf("in %s, %v", source.Place(p.URL), p.Reason))
		}

		mayBeSound := errors.Is(p.Reason, snapshot.ErrUnreadable) && !errors.Is(p.Reason, fail.ErrVerification)
		if mayBeSound && choice.Unreadable != nil {
			found.Unavailable = p.Reason.Error()
		}
	}
}

func hasOneLineage(ctx context.Context, catalog snapshot.Catalog) (bool, error) {
	catalog.Lineage = ""
	listed, err := catalog.Index(ctx)
	return !slices.ContainsFunc(listed, func(l snapshot.Listing) bool { return l.Lineage != listed[0].Lineage }), err
}

func describe(ctx context.Context, catalog *snapshot.Catalog, b *snapshot.Backup) (*recovery.Backup, error) {
	cluster, err := strconv.ParseUint(b.Cluster.ID, 16, 64)
	if err != nil {
		return nil, err
	}

	found := &recovery.Backup{
		Snapshot: recovery.Snapshot{
			ID: b.ID, Started: b.Started, Misdated: catalog.IsFuture(b.Started),
			Revision: b.Revision, Last: salvage.Position{Term: b.RaftTerm, Index: b.RaftIndex},
			Size: b.DB.Size, Files: b.Files != nil,
			Cluster: cluster, Lineage: b.Cluster.Lineage,
			IsKubernetes: b.Values.HasKubernetes(), KubeSystem: b.KubeSystem,
			Members: []string{b.Member.Name}, // b.Members may lack the name of the backed-up member
		},
		Location: recovery.Location{Name: catalog.Cluster, Hidden: hidden.Describe(hidden.In(catalog.Store))},
		Opens:    true,
	}
	for _, m := range b.Members {
		found.Members = append(found.Members, m.Name)
	}
	if b.Origin != nil {
		found.ClientURLs = slices.Concat(slices.Collect(maps.Values(b.Origin.ClientURLs))...)
	}

	if b.Encryption != nil {
		found.Keys = b.Encryption.Recipients
		found.Opens, err = catalog.Decrypts(ctx, b)
	}
	// Ignore damage here. The later verification detects it again, and falls back to another backup.
	if errors.Is(err, fail.ErrVerification) {
		found.Opens = true
		err = nil
	}
	return found, err
}

func logOf(c *source.Choice) recovery.Log {
	log := recovery.Log{Revision: c.Backup.Revision, Until: c.Until}
	if c.Moment != nil {
		log.Revision = c.Revision
	}
	if c.Unread != nil {
		log.Unread = c.Unread.Error()
	}
	if c.Damage != nil {
		log.Damage = c.Damage.Error()
	}

	for _, later := range slices.Backward(c.Later) {
		if later.Cluster.Lineage == c.Backup.Cluster.Lineage && !later.Trusted() {
			log.Suspicion = "backup " + later.ID + " " + later.Suspicious
		}
	}
	return log
}

// Content reads the cluster's identity and state from a verified snapshot.
func Content(ctx context.Context, db *dbfile.File, report *dbfile.Report) (*recovery.Content, error) {
	c, _, err := readDB(ctx, db)
	c.Keys = report.TotalKeys
	return c, errors.Join(err, readKubeadmServers(ctx, db, &c.State))
}
