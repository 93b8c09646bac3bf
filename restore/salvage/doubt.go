package salvage

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A doubt describes a key whose newest value looks damaged and exists in only one db.
type doubt struct {
	revision, lease int64
	touched         bool // a raft entry may have changed the key's revision or lease
}

// doubts holds the keys whose newest value looks damaged.
type doubts map[string]doubt

// doubtsAt returns the keys whose value at the given revision looks damaged. c may be nil.
func (c *check) doubtsAt(ctx context.Context, h *history, revision int64) doubts {
	found := make(doubts)
	if c == nil || len(c.suspects) == 0 {
		return found
	}

	for r := range c.records(ctx, h) {
		if r.Main > revision {
			break
		}
		delete(found, string(r.Key))
		if c.suspects[string(r.RawKey)] {
			found[string(r.Key)] = doubt{revision: r.Main, lease: r.Lease}
		}
	}
	return found
}

// doubts returns the keys whose values still look damaged after the base's entries are applied. An entry that etcd may
// have refused does not count as replacing a damaged value.
func (b *base) doubts(ctx context.Context, h *history) (doubts, error) {
	c := b.check
	found := c.doubtsAt(ctx, h, b.revision)
	if len(found) == 0 {
		return nil, nil
	}
	if mayRefuse := c.AuthEnabled || len(c.Alarms) > 0; mayRefuse || h.ruleChanges.lastIndex() > b.index {
		return found, nil
	}

	err := b.entries.forEachRequest(ctx, func(e entry, r *etcdserverpb.InternalRaftRequest) {
		if id := r.LeaseRevoke.GetID(); id != 0 {
			maps.DeleteFunc(found, func(_ string, d doubt) bool { return d.lease == id && !d.touched })
		}
		for _, w := range writesOf(r) {
			found.apply(w, c.hasLease(h, w.put.GetLease(), e.Index))
		}
	})
	return found, err
}

// hasLease reports whether a lease exists at a raft index, so that a put can use it. It returns true for id 0, which
// means no lease.
func (c *check) hasLease(h *history, id int64, index uint64) bool {
	_, inDB := c.leases[id]
	span := h.leases[id]
	exists := inDB || span.granted != 0 && span.granted < index
	return id == 0 || exists && !span.endedBefore(index)
}

// apply removes a key from the set if the write w is certain to overwrite or delete the key's damaged value.
func (all doubts) apply(w write, hasLease bool) {
	if len(w.end) > 0 && w.expects == unconditional {
		maps.DeleteFunc(all, func(key string, _ doubt) bool { return w.deletes(key) })
	}

	d, exists := all[string(w.key)]
	if !exists || len(w.end) > 0 {
		return
	}

	holds := w.expects == unconditional || w.expects == d.revision && !d.touched
	switch {
	case w.expects == otherCondition, isPartial(w.put):
		d.touched = true
		all[string(w.key)] = d
	case holds && hasLease:
		delete(all, string(w.key))
	}
}

// judgeDoubts lowers the verdict to [Partial] if any value in the result looks damaged. It also records the damage for
// the member whose db contains these values.
func (p *Plan) judgeDoubts(ctx context.Context) (err error) {
	if p.partial != nil {
		p.doubts = p.partial.doubts
	} else {
		p.doubts, err = p.base.doubts(ctx, p.history)
		if err != nil {
			return err
		}
	}

	p.OtherKeys = p.Verdict
	if len(p.doubts) == 0 {
		return context.Cause(ctx)
	}

	p.Verdict = Partial
	p.Complete = false
	p.Doubtful = slices.Sorted(maps.Keys(p.doubts))
	p.Doubtful = p.Doubtful[:min(len(p.Doubtful), maxNamed)]

	missing := ranges(p.Missing)
	for _, d := range p.doubts {
		missing.add(d.revision, d.revision)
	}
	p.Missing = missing

	file := p.source().file
	for _, m := range p.Members {
		if slices.Contains(m.dbs, file) {
			m.Damage = append(m.Damage, Damage{File: file.name, Err: p.doubtErr(), Fatal: true})
		}
	}

	return context.Cause(ctx)
}

func (p *Plan) doubtErr() error {
	if len(p.doubts) == 1 {
		return fmt.Errorf("the value of %q looks damaged", p.Doubtful[0])
	}
	return fmt.Errorf("the values of %q and %d more look damaged", p.Doubtful[0], len(p.doubts)-1)
}

// deleteDoubtful deletes the keys whose values still look damaged after the replay. The values remain in the db's history.
func (p *Plan) deleteDoubtful(ctx context.Context, m *machine) error {
	for _, key := range slices.Sorted(maps.Keys(p.doubts)) {
		now, err := m.kv.Range(ctx, []byte(key), nil, mvcc.RangeOptions{})
		if err != nil {
			return fmt.Errorf("read %q: %w", key, err)
		}
		if len(now.KVs) > 0 && looksDamaged(dbfile.Record{Key: []byte(key), Value: now.KVs[0].Value}) {
			m.kv.DeleteRange([]byte(key), nil)
		}
	}
	return nil
}
