package source

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/snapshot"
)

// LatestPolicy decides whether a command may use a [Choice] as "latest" or "now". It keeps commands from silently using old
// data.
type LatestPolicy struct {
	Stores *Stores

	// Live returns the status of the live cluster, or nil if the cluster does not answer.
	Live func(context.Context) *pb.StatusResponse

	Log *slog.Logger

	// ForRestore means that the command restores, or previews a restore. Such a command gets more warnings.
	ForRestore bool

	// Strict means that the command restores the data of the choice. Check reports an [Ambiguity] only if Strict is set.
	Strict bool

	// LineageGiven means that the user has selected the lineage.
	LineageGiven bool

	// NameGiven means that the user has selected the cluster name, so other names are not searched.
	NameGiven bool

	// NameConfigured means that the cluster name comes from a configuration file. Newer backups under another name then
	// cause only a warning.
	NameConfigured bool
}

// Ambiguity names newer backups that the user probably wants instead of the chosen backup. At most one field is set.
type Ambiguity struct {
	// Suspicious is the newest backup, if the cluster has taken only suspicious backups for more than a day.
	Suspicious *snapshot.Backup

	// OtherName is set if the cluster's newer backups are stored under a different cluster name.
	OtherName *OtherName
}

// Check returns an ambiguity that the user must resolve before the choice is used. If the choice is unambiguous, Check logs
// the other candidates and returns the zero value.
func (p LatestPolicy) Check(ctx context.Context, choice *Choice) Ambiguity {
	newer := choice.Outlived()
	if newer != nil && p.Strict && !p.isFromOtherCluster(ctx, choice, newer) {
		return Ambiguity{Suspicious: newer}
	}

	if other := p.findNewerName(ctx, choice); other != nil {
		if p.Strict && other.HasMoved && !p.NameConfigured {
			return Ambiguity{OtherName: other}
		}
		WarnOfOtherName(p.Log, other, "to use them, add")
	}

	p.logCandidates(ctx, choice)
	return Ambiguity{}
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
		return FindOtherName(ctx, p.Log, s.Catalog, choice.Backup), nil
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

func (p LatestPolicy) logOtherLineage(ctx context.Context, choice *Choice, other *snapshot.Backup) {
	if other == nil {
		return
	}

	level := slog.LevelInfo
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

	status := p.Live(ctx)
	if status == nil {
		return false
	}

	// An error counts as false. The backup then stays a possible alternative, and the user has to choose.
	continues, _ := choice.Catalog.SameLife(ctx, choice.Backup, status)
	return continues
}
