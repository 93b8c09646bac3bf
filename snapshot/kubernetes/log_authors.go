package kubernetes

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// writer summarizes a managedFields entry: which program wrote to an object, and when it last did.
type writer struct {
	manager, subresource string
	time                 time.Time // in whole seconds; zero if the entry has no time, as after kubectl scale
}

// recent remembers the managedFields entries of the most recently changed objects, so that the next version of an object
// can be compared with the previous version. The entries' timestamps alone cannot identify the author of a write if the
// object was written twice in one second, because they have whole seconds. For objects that were changed longer ago, the
// timestamps are enough.
type recent struct{ newer, older map[string]authors }

// maxRecent is the capacity of each of the two maps of recent authors. It exceeds the number of objects that a
// kube-apiserver writes per second.
const maxRecent = 4096

func (r *recent) get(key []byte) authors {
	if a, ok := r.newer[string(key)]; ok {
		return a
	}
	return r.older[string(key)]
}

func (r *recent) set(key []byte, a authors) {
	if r.newer == nil || len(r.newer) == maxRecent {
		r.older = r.newer
		r.newer = make(map[string]authors)
	}
	r.newer[string(key)] = a
}

// authors are the programs that have written the fields of an object.
type authors struct {
	writers []writer
	last    writer // author of this version of the object; zero if unknown
}

// maxDelay is how far a managedFields timestamp can precede the actual write. The timestamp has whole seconds, and is
// taken before the request completes.
const maxDelay = 2 * time.Second

// authorsOf determines who wrote this version of an object. It takes the authors of the previous version, and the
// earliest possible time of the write.
//
// A program that only removes fields leaves no managedFields entry, so it remains unknown.
func authorsOf(o metav1.Object, before authors, after time.Time) authors {
	var now authors
	for _, entry := range o.GetManagedFields() {
		w := writer{manager: entry.Manager, subresource: entry.Subresource}
		if entry.Time != nil {
			w.time = entry.Time.UTC()
		}
		now.writers = append(now.writers, w)
	}

	// To find the author, take the newest managedFields entry that the previous version of the object did not have.
	// Comparing only the entries' times would not be enough, because two field managers can write in the same second.
	for _, w := range now.writers {
		if !slices.Contains(before.writers, w) && !w.time.Before(now.last.time) {
			now.last = w
		}
	}

	isNew := before.writers != nil && now.last != (writer{})
	if now.last == (writer{}) {
		now.last = before.last // the same manager may have written twice in one second
	}
	if !isNew && now.last.time.Before(after.Add(-maxDelay)) {
		now.last = writer{}
	}

	return now
}
