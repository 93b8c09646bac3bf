package changelog

import "sync"

// Cache has the single segments of one log, so that their writer can index and merge them without reading them back. The zero
// value is empty, and a nil Cache stays empty. It is safe for concurrent use.
type Cache struct {
	mu       sync.Mutex
	segments map[int64]cached // by number
	size     int              // of their stored bytes
}

type cached struct {
	header Header
	stored []byte // nil if only the header is known
}

// maxCached is in bytes. It holds all single segments of a cluster that writes 200 KB a second after compression.
const maxCached = 16 << 20

// add remembers a segment. stored may be nil.
func (c *Cache) add(h Header, stored []byte) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.segments == nil {
		c.segments = make(map[int64]cached)
	}
	if c.size+len(stored) > maxCached {
		stored = nil
	}
	c.size += len(stored) - len(c.segments[h.Number].stored)
	c.segments[h.Number] = cached{h, stored}
}

// get returns a listed segment, unless the store has an object of another size in its place.
func (c *Cache) get(o *object) (cached, bool) {
	if c == nil || o.merged {
		return cached{}, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := c.segments[o.from]
	return s, ok && int64(len(s.header.lines))+s.header.Stored.Size == o.Size
}

// trim forgets the segments that a listing shows as merged or pruned.
func (c *Cache) trim(objects []*object) {
	if c == nil || len(objects) == 0 {
		return
	}
	first := objects[0].from
	for _, o := range objects {
		if o.merged {
			first = o.to + 1
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for number, s := range c.segments {
		if number < first {
			c.size -= len(s.stored)
			delete(c.segments, number)
		}
	}
}
