package changelog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

const (
	// MergeAtOnce is the number of objects that are merged into one. Segments are merged into larger objects, and these objects
	// are later merged once more, so each byte is written three times. With a segment every 750 ms, a final object covers 51
	// minutes, which makes 850 objects a month.
	MergeAtOnce = 64

	// maxMerged is the maximum size of a merged object in bytes. The size matters because reading one segment requires
	// reading all earlier segments in the same object.
	maxMerged = 256 << 20

	// keptSingle is the number of newest segments that stay separate objects instead of being merged. This has two
	// purposes. A reader that follows the log can fetch these segments by number, without listing the store. And a writer
	// that was suspended while another writer took over cannot append when it resumes: an object with its next segment
	// number still exists, so its write fails.
	keptSingle = 16
)

// Merge joins small objects into larger objects. It deletes the originals after it has read the result back. It returns
// the index from before the merge.
//
// Damaged objects are not merged. Later calls of [Log.Index] on this Log report their damage.
func (l *Log) Merge(ctx context.Context) (*Index, error) {
	for {
		index, err := l.Index(ctx)
		if err != nil {
			return nil, err
		}

		err = l.merge(ctx, index)
		damage, ok := errors.AsType[*damageError](err)
		if !ok || l.damaged[damage.key] != nil {
			return index, err
		}

		// Remember the damage, and retry without the damaged object.
		if l.damaged == nil {
			l.damaged = make(map[string]error)
		}
		l.damaged[damage.key] = damage
	}
}

func (l *Log) merge(ctx context.Context, index *Index) error {
	for _, span := range index.Spans {
		// Clean up after interrupted merges.
		for _, o := range span.objects {
			if err := l.removeCovered(ctx, o); err != nil {
				return err
			}
		}

		// Never merge across a backward jump of the clock. The time range in an object's name must cover all its segments.
		for _, run := range span.runs() {
			for _, group := range groups(run, index.End.Number-keptSingle) {
				if err := l.mergeGroup(ctx, group); err != nil {
					return err
				}
			}
		}
	}

	return nil
}

// level returns 0 for an unmerged segment, 1 for the result of a first merge, and 2 for an object that is not merged again.
func (o *object) level() int {
	switch {
	case !o.merged:
		return 0
	case o.to-o.from < MergeAtOnce:
		return 1
	}
	return 2
}

// groups divides consecutive objects into groups, each of which is to be merged into one object. It returns only the groups
// to which no further object can be added. It omits groups that contain a segment number higher than newest.
func groups(objects []*object, newest int64) (all [][]*object) {
	for len(objects) > 0 {
		level := objects[0].level()
		n := 1
		size := objects[0].Size
		for n < min(len(objects), MergeAtOnce) && objects[n].level() == level && size+objects[n].Size <= maxMerged {
			size += objects[n].Size
			n++
		}

		group := objects[:n]
		objects = objects[n:]

		grows := n < MergeAtOnce && len(objects) > 0 && objects[0].level() < level
		worthMerging := level == 0 || level == 1 && n > 1
		if group[n-1].to <= newest && !grows && worthMerging {
			all = append(all, group)
		}
	}

	return all
}

func (l *Log) mergeGroup(ctx context.Context, group []*object) error {
	first, last := group[0], group[len(group)-1]
	merged := &object{
		Span:   Span{First: first.First, Last: last.Last, Since: first.Since, Until: last.Until},
		from:   first.from,
		to:     last.to,
		merged: true,
	}
	merged.key = l.prefix() + merged.name()
	for _, o := range group {
		merged.Size += o.Size
		merged.covers = append(merged.covers, o.key)
	}

	r, w := io.Pipe()
	var copying fail.Group
	copying.Go(func() {
		err := io.ErrUnexpectedEOF // reported to the reader if copyChecked panics
		defer func() { w.CloseWithError(err) }()
		err = l.copyChecked(ctx, w, group)
	})

	err := l.Store.Put(ctx, merged.key, lasting{r, merged.Size})
	_ = r.Close()
	copying.Wait()
	if err != nil {
		return fmt.Errorf("merge segments %d to %d: %w", merged.from, merged.to, err)
	}

	return l.removeCovered(ctx, merged)
}

// copyChecked writes the segments of the objects to w. It checks the hash chain and the checksum of each body.
func (l *Log) copyChecked(ctx context.Context, w io.Writer, objects []*object) error {
	at := Position{Number: objects[0].from}
	for _, o := range objects {
		err := l.walkObject(ctx, o, &at, func(_ *object, h *Header, sealed io.Reader) error {
			if _, err := w.Write(h.lines); err != nil {
				return err
			}
			return h.copyBody(w, sealed)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// removeCovered verifies the merged object o, and then deletes the objects that o replaces.
//
// If o is damaged and the replaced objects still hold all its segments, removeCovered deletes o instead. Readers would
// otherwise prefer the damaged object.
func (l *Log) removeCovered(ctx context.Context, o *object) error {
	if len(o.covers) == 0 {
		return nil
	}

	err := l.copyChecked(ctx, io.Discard, []*object{o})
	if err == nil {
		return storage.DeleteAll(ctx, l.Store, o.covers)
	}

	// Find out whether the replaced objects still hold every segment of o.
	next := o.from
	for _, key := range o.covers {
		if part, _ := parseName(path.Base(key)); part.from <= next {
			next = max(next, part.to+1)
		}
	}
	if next <= o.to || !errors.Is(err, fail.ErrVerification) {
		return err
	}

	return errors.Join(fmt.Errorf("read back: %s", err.Error()), storage.DeleteAll(ctx, l.Store, []string{o.key}))
}

// Before plans the deletion of the log's objects that end before the given revision. The Remove function of the result
// deletes them. Before returns nil if there are no such objects. The newest object is never deleted, because the next
// writer continues from its segment number.
func (l *Log) Before(index *Index, revision int64) *storage.Leftover {
	var old []*object
	for _, span := range index.Spans {
		old = append(old, span.objects...)
	}
	if i := slices.IndexFunc(old, func(o *object) bool { return o.Last >= revision || o.to == index.End.Number }); i >= 0 {
		old = old[:i]
	}
	if len(old) == 0 {
		return nil
	}

	last := old[len(old)-1]
	return &storage.Leftover{
		Name: fmt.Sprintf("changes of revisions %d to %d", old[0].First, last.Last), Since: last.Until,
		Remove: func(ctx context.Context) error { return l.removeUpTo(ctx, last.to) },
	}
}

// Whole plans the deletion of all segments in the index. The Remove function of the result deletes them. Use Whole for the
// log of a lineage (cluster history) that has ended.
func (l *Log) Whole(index *Index) storage.Leftover {
	return storage.Leftover{
		Name: "changes of the lineage " + l.Lineage, Since: index.End.Until,
		Remove: func(ctx context.Context) error { return l.removeUpTo(ctx, index.End.Number) },
	}
}

func (l *Log) removeUpTo(ctx context.Context, number int64) error {
	// List the log's objects again instead of relying on the caller's index. The index lacks damaged objects, and objects
	// that a merge created after the index was read.
	objects, err := l.objects(ctx)
	for _, o := range objects {
		if err == nil && o.to <= number {
			err = storage.DeleteAll(ctx, l.Store, append(o.covers, o.key))
		}
	}
	return err
}
