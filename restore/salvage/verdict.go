package salvage

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// A Verdict says what a salvage recovers.
type Verdict string

// The verdicts, from the best to the worst.
const (
	// Complete means that every acknowledged write was recovered.
	Complete Verdict = "complete"

	// Prefix means that all writes up to [Result.Certain] were recovered. Later writes may be missing.
	Prefix Verdict = "prefix"

	// Partial means that the revisions in [Plan.Missing] are lost. Keys may be outdated or missing, and deleted keys
	// may reappear. The revisions of the keys in [Plan.Doubtful] are treated as lost.
	Partial Verdict = "partial"

	// Lost means that no data was found.
	Lost Verdict = "lost"
)

// IsExact reports whether the result is a state that the cluster had.
func (v Verdict) IsExact() bool { return v == Complete || v == Prefix }

// judge sets the plan's verdict and the fields that explain the verdict.
func (p *Plan) judge(ctx context.Context) error {
	for _, m := range p.Members {
		m.describeDB()
	}

	p.LaterData = p.base != nil && p.hasLaterData()
	if p.base == nil || p.LaterData && p.acceptsPartial {
		return p.judgePartial(ctx)
	}

	b := p.base
	p.Verdict = Prefix
	p.Revision = b.revision
	p.Entries = len(b.entries)
	if b.check != nil && !b.detached {
		p.Last = Position{b.check.RaftTerm, b.index}
	}
	if len(b.entries) > 0 {
		p.Last = b.entries[len(b.entries)-1].Position
	}

	hasMajority, err := p.countVoters()
	// The result must end exactly where the log ends. If a db is ahead of all logs, the logs have lost their last entries.
	endsWithLog := !b.detached && b.end() == p.history.last.Index && !p.LaterData
	if hasMajority && endsWithLog && p.history.diverged == 0 {
		p.Verdict = Complete
		p.Complete = true
	}

	p.describeSources()
	if len(b.entries) > 0 {
		p.Sources = append(p.Sources, fmt.Sprintf("the WAL: entries %d to %d", b.index+1, b.end()))
	}
	return err
}

// hasLaterData reports whether a log or a damaged db contains writes that are newer than the exact result.
func (p *Plan) hasLaterData() bool {
	b := p.base
	if len(p.history.entries) > 0 && !b.reaches(p.history.lastIndex()) {
		return true
	}

	return slices.ContainsFunc(p.trees(), func(t *tree) bool {
		return p.isOwn(t.file) && t.last > b.revision && !b.reaches(t.RaftIndex)
	})
}

func (p *Plan) judgePartial(ctx context.Context) (err error) {
	files := slices.DeleteFunc(p.files(), func(f *dbFile) bool { return !p.canDonate(f) })
	// Move the snapshot files ahead of the members' dbs. If several files contain a record, the first copy is used, and
	// snapshot files are more reliable because they have a checksum.
	slices.Reverse(files)
	p.partial, err = newPartial(ctx, p.fullest, p.history, files)
	if err != nil {
		return err
	}

	p.Verdict = Lost
	p.LaterData = false
	if p.partial.isEmpty() {
		return nil
	}

	p.Verdict = Partial
	p.Revision = p.partial.revision
	p.Last = p.history.last
	p.Missing = p.partial.missing.intersect(ranges{{1, p.Revision}})
	p.Guessed = slices.Sorted(maps.Keys(p.partial.guessed))
	p.SettingsLost = p.fullest == nil || !p.fullest.hasSettings()

	p.describeSources()
	for _, f := range files {
		p.Sources = append(p.Sources, f.name+": all readable pages")
	}
	if len(p.partial.edits) > 0 {
		p.Sources = append(p.Sources, "the WAL: the last write to each key")
	}

	_, err = p.countVoters()
	return err
}

// canDonate reports whether f belongs to this cluster, so that a partial result may use its raw pages.
func (p *Plan) canDonate(f *dbFile) bool {
	if f.Size() <= 0 {
		return false
	}

	isOfFile := func(t *tree) bool { return t.file == f }
	isMerged := p.fullest != nil && (isOfFile(p.fullest.tree) || slices.ContainsFunc(p.fullest.others, isOfFile))
	return isMerged || f.isSnapshot || p.isOwn(f)
}

// source returns the checked tree that the result is built from, or nil.
func (p *Plan) source() *check {
	if p.partial != nil {
		return p.partial.check
	}
	return p.base.check
}

func (p *Plan) describeSources() {
	c := p.source()
	if c == nil {
		return
	}

	p.Unverified = max(c.unverified-len(c.patches), 0)
	p.Sources = append(p.Sources, fmt.Sprintf("%s: up to revision %d", c.tree, min(p.Revision, c.revision)))
	for _, t := range c.others {
		if n := c.donors[t]; n > 0 {
			p.Sources = append(p.Sources, fmt.Sprintf("%s: %s", t, english.Plural(n, "record", "")))
		}
	}
	if n := len(c.patches); n > 0 {
		p.Sources = append(p.Sources, "the WAL: "+english.Plural(n, "value", ""))
	}
}

// countVoters fills in the plan's membership fields. It reports whether a majority of the voters have a raft log that has
// not lost its last entries. If a membership change was in progress, several member lists may be in effect, and each of them
// needs such a majority.
func (p *Plan) countVoters() (hasMajority bool, err error) {
	now := newMembers()
	applied := uint64(0)
	if c := p.source(); c != nil {
		if c.damaged[schema.Members.String()] != nil {
			return false, nil
		}
		now = c.members
		applied = c.RaftIndex
	}

	sets, err := p.history.memberSets(now, applied)
	hasMajority = true
	for _, now = range sets {
		p.Voters = len(now.voters)
		p.Survivors = 0
		for _, m := range p.Members {
			isOnlyMember := m.Member == 0 && m == p.Members[0] && len(now.listed) == 1
			isVoter := now.voters[m.Member] || isOnlyMember
			if isVoter && !m.log.cutOff && !m.forked {
				p.Survivors++
			}
		}
		hasMajority = hasMajority && p.Survivors > p.Voters/2
	}

	p.Cluster = now.list()
	for _, m := range p.Members {
		m.Name = now.listed[m.Member].Name
		isListed := now.voters[m.Member] || now.learners[m.Member]
		isOutsider := m.Member != 0 && p.Voters > 0 && !isListed
		if m.forked || isOutsider {
			p.Strangers = append(p.Strangers, m)
		}
	}

	return hasMajority && len(p.Strangers) == 0, err
}

// HasV2Keys reports whether a member has keys in etcd's v2 store, or recent v2 requests. Snapshots never contain v2
// keys. Each call reads the logs again, and may miss keys in damaged files.
func (p *Plan) HasV2Keys() bool {
	// Only etcd 3.6 and later set a storage version, and they refuse to start with v2 keys.
	if c := p.source(); c != nil && c.StorageVersion != "" {
		return false
	}

	return slices.ContainsFunc(p.Members, func(m *Member) bool {
		found, _ := m.files.HasV2Keys() // Member.Damage already reports damaged files
		return found
	})
}

// Err returns a verification error that explains why [Plan.Write] will refuse to write a snapshot, or nil.
func (p *Plan) Err() error {
	switch {
	case p.Verdict == Lost:
		return fail.WithHint(fail.Verificationf("no recoverable data was found in %s", p.Members[0].Dir),
			"specify the data directories of more members, or restore a backup")
	case p.Verdict == Partial && p.OtherKeys.IsExact() && !p.acceptsPartial:
		var dirs string
		for _, m := range p.Members {
			dirs += " " + text.Quote(m.Dir)
		}
		return fail.WithHint(fail.Verificationf("cannot recover a complete, consistent state from %s: %w", p.Members[0].Dir, p.doubtErr()),
			"another member or a backup may have an intact copy; to make a snapshot without the data that looks damaged:\n%s",
			advice.Commandf("etcdha restore salvage%s --accept-missing --out salvaged.db", dirs))
	case p.Verdict == Partial && !p.acceptsPartial:
		return fail.WithHint(fail.Verificationf("cannot recover a complete, consistent state from %s", p.Members[0].Dir),
			"run %s with more data directories, a snapshot file or a store; or accept the loss with --accept-missing",
			advice.Command("etcdha restore salvage"))
	}
	return nil
}
