package kubernetes

import (
	"context"
	"math"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// Kinds of a [Change].
const (
	Created = "created"
	Changed = "changed"
	Deleted = "deleted"
)

// Change is a change of an object in the history of a db.
type Change struct {
	Revision  int64     `json:"revision"` // --before it, the object was as before the change
	From      time.Time `json:"from"`     // not earlier
	To        time.Time `json:"to"`       // not later; equal to From if the object has the time
	Kind      string    `json:"change"`
	Type      string    `json:"type"`
	Namespace string    `json:"namespace,omitempty"`
	Name      string    `json:"name"`
	By        string    `json:"by,omitempty"`      // the field manager of a change, such as kubectl-edit
	Objects   int       `json:"objects,omitempty"` // deleted with a namespace
}

// LogOptions choose the changes of [Log].
type LogOptions struct {
	Prefix    string
	Selector  objects.Selector
	Since     time.Time // zero for the whole history
	All       bool      // also reports of state, what controllers own, and each object of a deleted namespace
	Decrypter *Decrypter
}

// quiet are the types that change all the time without anybody having asked for it.
var quiet = slices.Concat(madeAnew, madeByOwner, []string{"endpoints"})

// Log turns the records of a cluster into changes, in one pass. The records can come from several dbs and from a capture.
type Log struct {
	options  LogOptions
	emit     func([]Change) error
	revision int64 // of the last record

	seen     *dbfile.KeyMap // the last known version of each object: see version
	recent   recent
	prefixes objects.PrefixFinder
	held     []*heldChange
	ending   map[string]*heldChange // deletions of namespaces, by name, while they are held
}

// heldChange is a change that was not emitted yet.
type heldChange struct {
	Change
	wanted bool // it has ended after [LogOptions.Since]
}

// maxHeld limits the memory. The deletion of a namespace counts its objects for at least half as many changes.
const maxHeld = 4096

// NewLog returns a log that passes its changes to emit, oldest first, some thousand at a time. An error from emit is
// returned as it is.
func NewLog(o LogOptions, emit func([]Change) error) *Log {
	return &Log{options: o, emit: emit, seen: dbfile.NewKeyMap(), ending: make(map[string]*heldChange)}
}

// FoundPrefix is [objects.PrefixFinder.Prefix] for the records that were added.
func (l *Log) FoundPrefix() (string, error) { return l.prefixes.Prefix() }

// Revision returns that of the last record which was added.
func (l *Log) Revision() int64 { return l.revision }

// Extent describes the history of a db.
type Extent struct {
	First, Last time.Time // the times that are known in it
	Compacted   bool      // changes before First were removed
}

// AddDB adds the history of a db, after [Log.Revision] and up to a revision. Its leases give the times.
func (l *Log) AddDB(ctx context.Context, db *dbfile.File, until int64) (e Extent, _ error) {
	content, err := db.Content(ctx)
	if err != nil {
		return e, err
	}
	timeline, err := objects.ReadTimeline(ctx, db, l.options.Decrypter.Decrypt)
	if err != nil {
		return e, err
	}
	e.Compacted = content.CompactRevision > 0
	_, e.First = timeline.Time(0)
	e.Last, _ = timeline.Time(math.MaxInt64)
	return e, db.ForEachRecord(ctx, max(content.CompactRevision, l.revision)+1, func(r dbfile.Record) error {
		if r.Main > until {
			return nil
		}
		from, to := timeline.Time(r.Main)
		return l.Add(r, from, to)
	})
}

// Add adds the next record, which was written between two times. A time is zero if it is not known. Records from before
// [LogOptions.Since] show which deletions had begun.
func (l *Log) Add(r dbfile.Record, from, to time.Time) error {
	l.revision = r.Main
	l.prefixes.Add(r)
	id, ok := objects.ParseKey(l.options.Prefix, r.Key)
	if !ok || !l.options.Selector.Selects(id) {
		return nil
	}
	c := Change{Revision: r.Main, From: from, To: to, Type: id.Type.String(), Namespace: id.Namespace, Name: id.Name}
	if !l.options.All && slices.Contains(quiet, c.Type) {
		return nil
	}
	l.add(r, &heldChange{c, to.IsZero() || to.After(l.options.Since)})
	if len(l.held) < maxHeld {
		return nil
	}
	return l.release(maxHeld / 2)
}

// Flush emits all changes that were added.
func (l *Log) Flush() error { return l.release(len(l.held)) }

// release emits the oldest n changes.
func (l *Log) release(n int) error {
	changes := make([]Change, 0, n)
	for _, c := range l.held[:n] {
		if c.wanted {
			changes = append(changes, c.Change)
		}
		if l.ending[c.Name] == c {
			delete(l.ending, c.Name)
		}
	}
	l.held = slices.Delete(l.held, 0, n)
	return l.emit(changes)
}

// version is what is remembered of every object. Its number is 0 if the object does not exist.
type version struct {
	known      bool
	marked     bool
	generation int64 // which a change of status or metadata does not raise
}

func versionOf(number uint64) version {
	return version{number != 0, number&1 != 0, int64(number>>1) - 1}
}

func (v version) number() uint64 {
	number := uint64(v.generation+1) << 1
	if v.marked {
		number |= 1
	}
	return number
}

const namespaces = "namespaces"

func (l *Log) add(r dbfile.Record, c *heldChange) {
	number, _ := l.seen.Get(r.Key)
	before := versionOf(number)
	if r.Tombstone {
		if l.seen.Set(r.Key, 0); !before.marked {
			l.deleted(c)
		}
		return
	}
	value, err := l.options.Decrypter.Decrypt(r.Key, r.Value)
	var o metav1.Object = new(metav1.ObjectMeta)
	if err == nil {
		o = metadata(value) // otherwise the key alone tells that it changed
	}
	now := version{true, o.GetDeletionTimestamp() != nil, o.GetGeneration()}
	l.seen.Set(r.Key, now.number())
	switch {
	case !now.marked:
		l.written(r, c, o, before, now)
	case !before.marked:
		l.deleted(c)
	}
}

// written holds the change of an object that exists, unless a controller has only noted what it did.
func (l *Log) written(r dbfile.Record, c *heldChange, o metav1.Object, before, now version) {
	var earlier authors
	if before.known {
		earlier = l.recent.get(r.Key)
	}
	after := c.From
	if r.Version == 1 {
		after = time.Time{} // a new object has no older entries
	}
	authors := authorsOf(o, earlier, after)
	l.recent.set(r.Key, authors)
	c.By = authors.last.manager
	switch {
	case r.Version == 1:
		c.Kind = Created
		c.setTime(o.GetCreationTimestamp().Time)
		if c.Type == namespaces {
			delete(l.ending, c.Name)
		}
	case l.options.All || !l.isReport(c.Namespace, authors.last, before, now):
		c.Kind = Changed
		c.setTime(authors.last.time)
	default:
		return
	}
	l.held = append(l.held, c)
}

// isReport reports whether a controller has only noted what it did. Edits can have an unknown author, too, but in a deleted
// namespace, only controllers are at work.
func (l *Log) isReport(namespace string, author writer, before, now version) bool {
	if author == (writer{}) {
		_, ending := l.ending[namespace]
		return ending
	}
	isStatus := author.subresource == "status"
	if !before.known {
		return isStatus
	}
	return now.generation == before.generation && (isStatus || author.manager == "kube-controller-manager")
}

// deleted holds a deletion, or counts it if the whole namespace is deleted.
func (l *Log) deleted(c *heldChange) {
	if whole, ok := l.ending[c.Namespace]; ok {
		whole.Objects, whole.wanted = whole.Objects+1, whole.wanted || c.wanted
		return
	}
	if c.Type == namespaces && !l.options.All {
		l.ending[c.Name] = c
	}
	c.Kind, l.held = Deleted, append(l.held, c)
}

// setTime sets the time that an object has, if it agrees with the leases. It has seconds.
func (c *Change) setTime(at time.Time) {
	agrees := !at.Before(c.From.Add(-time.Second)) && (c.To.IsZero() || !at.After(c.To.Add(time.Second)))
	if !at.IsZero() && agrees && !c.From.Equal(c.To) {
		c.From, c.To = at, at
	}
}
