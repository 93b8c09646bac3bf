package salvage

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// A Verdict says what a salvage recovers.
type Verdict string

// The verdicts, from the best to the worst.
const (
	// Complete means that every acknowledged write is there.
	Complete Verdict = "complete"
	// Prefix means that everything up to [Result.Certain] is there. Later writes can be missing.
	Prefix Verdict = "prefix"
	// Partial means that the revisions in [Plan.Missing] are lost, so that keys can be old, missing, or back from deletion.
	// The revisions of [Plan.Doubtful] count as lost.
	Partial Verdict = "partial"
	// Lost means that no data were found.
	Lost Verdict = "lost"
)

// IsExact reports whether the result is a state that the cluster had.
func (v Verdict) IsExact() bool { return v == Complete || v == Prefix }

// judge sets the verdict, and what explains it.
func (p *Plan) judge(ctx context.Context) error {
	for _, m := range p.Members {
		m.describeDB()
	}
	p.LaterData = p.base != nil && p.hasLaterData()
	if p.base == nil || p.LaterData && p.acceptsPartial {
		return p.judgePartial(ctx)
	}
	b := p.base
	p.Verdict, p.Revision, p.Entries = Prefix, b.revision, len(b.entries)
	if b.check != nil && !b.detached {
		p.Last = Position{b.check.RaftTerm, b.index}
	}
	if len(b.entries) > 0 {
		p.Last = b.entries[len(b.entries)-1].Position
	}
	hasMajority, err := p.countVoters()
	// A db with later entries than all logs proves that these have lost their end.
	endsWithLog := !b.detached && b.end() == p.history.last.Index && !p.LaterData
	if hasMajority && endsWithLog && p.history.diverged == 0 {
		p.Verdict, p.Complete = Complete, true
	}
	p.describeSources()
	if len(b.entries) > 0 {
		p.Sources = append(p.Sources, fmt.Sprintf("the WAL: entries %d to %d", b.index+1, b.end()))
	}
	return err
}

// hasLaterData reports whether a log or a damaged db goes on after the exact result.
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
	slices.Reverse(files) // the first copy of a record is taken, and snapshots have a checksum
	if p.partial, err = newPartial(ctx, p.fullest, p.history, files); err != nil {
		return err
	}
	if p.Verdict, p.LaterData = Lost, false; p.partial.isEmpty() {
		return nil
	}
	p.Verdict, p.Revision, p.Last = Partial, p.partial.revision, p.history.last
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

// canDonate reports whether the loose pages of a file are of this cluster.
func (p *Plan) canDonate(f *dbFile) bool {
	isOfFile := func(t *tree) bool { return t.file == f }
	isMerged := p.fullest != nil && (isOfFile(p.fullest.tree) || slices.ContainsFunc(p.fullest.others, isOfFile))
	return f.Size() > 0 && (isMerged || f.isSnapshot || p.isOwn(f))
}

// source returns the tree that the result is made of, or nil.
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

// countVoters reports whether the end of the log is intact on a majority of the voters. While their set changes, a majority of each set is needed.
func (p *Plan) countVoters() (hasMajority bool, err error) {
	now, applied := newMembers(), uint64(0)
	if c := p.source(); c != nil {
		if c.damaged[schema.Members.String()] != nil {
			return false, nil
		}
		now, applied = c.members, c.RaftIndex
	}
	sets, err := p.history.memberSets(now, applied)
	hasMajority = true
	for _, now = range sets {
		p.Voters, p.Survivors = len(now.voters), 0
		for _, m := range p.Members {
			isOnlyMember := m.Member == 0 && m == p.Members[0] && len(now.listed) == 1
			if (now.voters[m.Member] || isOnlyMember) && !m.log.cutOff && !m.forked {
				p.Survivors++
			}
		}
		hasMajority = hasMajority && p.Survivors > p.Voters/2
	}
	p.Cluster = now.list()
	for _, m := range p.Members {
		m.Name = now.listed[m.Member].Name
		isListed := now.voters[m.Member] || now.learners[m.Member]
		if m.forked || m.Member != 0 && p.Voters > 0 && !isListed {
			p.Strangers = append(p.Strangers, m)
		}
	}
	return hasMajority && len(p.Strangers) == 0, err
}

// HasV2Keys reports whether a member has keys of etcd's v2 API, or recent requests to it. No snapshot has such keys. Each call reads
// the logs again. It does not find keys behind damage.
func (p *Plan) HasV2Keys() bool {
	if c := p.source(); c != nil && c.StorageVersion != "" { // etcd 3.6 does not start with them
		return false
	}
	return slices.ContainsFunc(p.Members, func(m *Member) bool {
		found, _ := m.files.HasV2Keys() // the member has the damage
		return found
	})
}

// Err returns nil if [Plan.Write] makes a snapshot, and otherwise an error of verification that says why not.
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
			"another member or a backup may have an intact copy; to make a snapshot without the data that looks damaged:\n"+
				"etcdha restore salvage%s --accept-missing --out salvaged.db", dirs)
	case p.Verdict == Partial && !p.acceptsPartial:
		return fail.WithHint(fail.Verificationf("cannot recover a complete, consistent state from %s", p.Members[0].Dir),
			"run etcdha restore salvage with more data directories, a snapshot file or a store; or accept the loss with --accept-missing")
	}
	return nil
}
