package source

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/snapshot"
)

// LatestPolicy decides whether a command may use a [Choice] that the user has not named exactly, as with "latest", "now" or
// a time. It keeps commands from silently using old data.
type LatestPolicy struct {
	Stores *Stores

	// Query is the query that has led to the choice. Query.Live must be set.
	Query Query

	Log *slog.Logger

	// ForRestore means that the command restores, or previews a restore. Such a command gets more warnings.
	ForRestore bool

	// Strict means that the command restores the data of the choice. Check reports an [Ambiguity] only if Strict is set.
	Strict bool

	// Final means that a cluster is going to run on the data. Check then reports all newer data that it knows of, and every
	// store that may hide some. Final requires Strict.
	Final bool

	// LineageGiven means that the user has selected the lineage.
	LineageGiven bool

	// NameGiven means that the user has selected the cluster name, so other names are not searched.
	NameGiven bool

	// NameConfigured means that the cluster name comes from a configuration file. Newer backups under another name then
	// cause only a warning, unless Final is set.
	NameConfigured bool
}

// Ambiguity lists the reasons why the user may want other data than the chosen data. The zero value has none.
type Ambiguity struct {
	// Suspicious is the newest backup, if the cluster has taken only suspicious backups for more than a day. The other fields
	// are then not set.
	Suspicious *snapshot.Backup

	// OtherName is the newest data under another cluster name, if it is newer than the choice.
	OtherName *Choice

	// IsRenamed means that OtherName has replaced the chosen name; see [OtherName.HasMoved].
	IsRenamed bool

	// The following fields are set only for [LatestPolicy.Final].

	// Changes is the newest state that can be restored, if "latest" would drop captured changes.
	Changes *Choice

	// IsNow means that [Now] selects Changes, and has no ambiguity itself.
	IsNow bool

	// Emergency is the emergency backup with the highest revision, if that is higher than the revision of the choice.
	Emergency *snapshot.Backup

	// Failed lists the stores that cannot be read.
	Failed []Passed

	// IsPaused means that the requested time lies in a pause of the capture, so that the choice may lack earlier writes.
	IsPaused bool
}

// Exists reports whether the user has to choose.
func (a Ambiguity) Exists() bool {
	hasBackup := a.Suspicious != nil || a.OtherName != nil || a.Emergency != nil
	hasChanges := a.Changes != nil || a.IsPaused
	return hasBackup || hasChanges || len(a.Failed) > 0
}

// Check returns an ambiguity that the user must resolve before the choice is used. If the choice is unambiguous, Check logs
// the other candidates and returns the zero value. A backup's id and a revision are never ambiguous.
func (p LatestPolicy) Check(ctx context.Context, choice *Choice) Ambiguity {
	switch q := p.Query; {
	case !q.HasMoment() && (q.Ref == snapshot.Latest || q.Ref == Now):
		return p.checkNewest(ctx, choice)
	case !p.Final:
	case choice.Moment != nil && !choice.Moment.Uncaptured.IsZero():
		return Ambiguity{IsPaused: true, Failed: p.Stores.Failed}
	case !q.HasMoment() && snapshot.IsKeyword(q.Ref):
		return Ambiguity{Failed: p.Stores.Failed}
	}
	return Ambiguity{}
}

// checkNewest implements Check for "latest" and "now".
func (p LatestPolicy) checkNewest(ctx context.Context, choice *Choice) (found Ambiguity) {
	newer := choice.Outlived()
	if newer != nil && p.Strict && !p.isFromOtherCluster(ctx, choice, newer) {
		return Ambiguity{Suspicious: newer}
	}

	if other := p.findNewerName(ctx, choice); other != nil {
		found.IsRenamed = p.Strict && other.HasMoved && !p.NameConfigured
		if found.IsRenamed || p.Final {
			found.OtherName = p.newestUnder(ctx, other)
		} else {
			WarnOfOtherName(p.Log, other, advice.Hintf("to use them, add %s", other.Flag()))
		}
	}

	if p.Final {
		found.Failed = p.Stores.Failed
		found.Emergency = choice.newerEmergency()
		if p.Query.Ref == snapshot.Latest {
			p.addChanges(ctx, choice, &found)
		}
	}

	if !found.Exists() {
		p.logCandidates(ctx, choice)
	}
	return found
}

// addChanges looks for captured changes that are newer than the chosen backup.
func (p LatestPolicy) addChanges(ctx context.Context, choice *Choice, found *Ambiguity) {
	q := p.Query
	q.Ref = Now
	q.Tolerant = true

	// A store that lists its backups may still fail to list its change log.
	stores := *p.Stores
	stores.Failed = slices.Clone(stores.Failed)
	end, err := stores.Choose(ctx, q)
	found.Failed = stores.Failed

	isNow := err == nil && end.Backup.Cluster.Lineage == choice.Backup.Cluster.Lineage
	if !isNow {
		end, err = choice.Continued(ctx)
	}
	if err != nil || !end.hasWritesAfter(ctx, choice) {
		return
	}

	// The changes may reach beyond the emergency backup.
	if found.Emergency != nil && found.Emergency.Period().Last <= end.Revision {
		found.Emergency = nil
	}

	isIntact := cmp.Or(end.Damage, end.Unread, end.Unreadable) == nil
	found.IsNow = isNow && isIntact && !found.Exists()
	found.Changes = end
}

// hasWritesAfter reports whether c has data that an earlier choice lacks. The daemon of an idle cluster writes only its own locks,
// which do not count.
func (c *Choice) hasWritesAfter(ctx context.Context, earlier *Choice) bool {
	if c.Revision <= earlier.Revision {
		return false
	}
	if c.Moment == nil || c.Backup.ID != earlier.Backup.ID || c.Damage != nil {
		return true
	}
	return !c.Moment.HasOnlyOwnChanges(ctx)
}

// newestUnder returns the newest data that the stores have under another name.
func (p LatestPolicy) newestUnder(ctx context.Context, other *OtherName) *Choice {
	stores := Stores{Limit: p.Stores.Limit, Log: p.Stores.Log}
	for _, s := range p.Stores.Open {
		catalog := *s.Catalog
		catalog.Cluster = other.Name
		catalog.Lineage = ""
		stores.Open = append(stores.Open, Store{s.URL, &catalog})
	}

	newest, err := stores.Choose(ctx, Query{Ref: Now, Unattended: true, AnyLineage: true})
	if err != nil { // the store has failed since it listed the backup
		return &Choice{Store: other.store, Backup: other.Newest, Revision: other.Newest.Period().Last}
	}
	return newest
}

// findNewerName looks for newer backups of the same cluster under another name. It returns nil if it finds none.
func (p LatestPolicy) findNewerName(ctx context.Context, choice *Choice) *OtherName {
	if p.NameGiven {
		return nil
	}

	// Work on a copy of p.Stores. Read marks a store as failed if it is too slow, and this optional search must not exclude
	// a store from the restore.
	stores := *p.Stores
	found, _ := Read(ctx, &stores, func(ctx context.Context, s Store) (*OtherName, error) {
		other := FindOtherName(ctx, p.Log, s.Catalog, choice.Backup)
		if other != nil {
			other.store = s
		}
		return other, nil
	})

	for _, other := range found {
		if other != nil && other.Newest.Started.After(choice.Until) {
			return other
		}
	}
	return nil
}

// logCandidates logs the other backups that the user may want. No backup is logged twice.
func (p LatestPolicy) logCandidates(ctx context.Context, choice *Choice) {
	var named *snapshot.Backup
	if !p.LineageGiven {
		named = choice.OtherLineage(ctx)
		p.logOtherLineage(ctx, choice, named)
	}

	if p.ForRestore {
		moved := slices.DeleteFunc(choice.BeforeMoves(ctx), func(b *snapshot.Backup) bool {
			isNamed := named != nil && b.ID == named.ID
			return isNamed || p.LineageGiven && b.Cluster.Lineage != choice.Backup.Cluster.Lineage
		})
		p.warnOfMoves(moved)
	}
}

// logOtherLineage warns if the user may want the last backup of another lineage. An older backup matters only to a restore.
func (p LatestPolicy) logOtherLineage(ctx context.Context, choice *Choice, other *snapshot.Backup) {
	if other == nil {
		return
	}

	level := slog.LevelDebug
	age := "older"
	if other.Started.After(choice.Backup.Started) {
		level = slog.LevelWarn
		age = "NEWER"
	} else if p.ForRestore {
		level = slog.LevelWarn
	}

	p.Log.Log(ctx, level, "not using another lineage (cluster history), whose last backup is "+age,
		"lineage", other.Cluster.Name+"/"+other.Cluster.Lineage, "newest", other.ID, "from", other.Writer())
}

// warnOfMoves logs one warning that names the last backups from before the members' addresses changed.
func (p LatestPolicy) warnOfMoves(backups []*snapshot.Backup) {
	var moved []string
	for _, b := range backups {
		moved = append(moved, b.ID+" from "+b.Writer())
	}
	if len(moved) > 0 {
		p.Log.Warn("not using the last backup from before the members' addresses changed", "id", strings.Join(moved, "; "),
			"hint", "if the newer backups come from a copy of the machine, give that id")
	}
}

// isFromOtherCluster reports whether b was taken from another cluster. That is the case if the live cluster continues the chosen
// lineage, and b belongs to a different lineage.
func (p LatestPolicy) isFromOtherCluster(ctx context.Context, choice *Choice, b *snapshot.Backup) bool {
	if b.Cluster.Lineage == choice.Backup.Cluster.Lineage {
		return false
	}

	status := p.Query.Live(ctx)
	if status == nil {
		return false
	}

	// An error counts as false. The backup then stays a possible alternative, and the user has to choose.
	continues, _ := choice.Catalog.SameLife(ctx, choice.Backup, status)
	return continues
}
