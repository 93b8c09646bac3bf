package changelog

import "sync"

// Cache holds the unmerged segments of one log, so that the writer can index and merge them without reading them back.
// The zero value is an empty cache, and a nil *Cache caches nothing. It is safe for concurrent use.
type Cache struct {
	mu       sync.Mutex
	segments map[int64]cached // keyed by segment number
	size     int              // total size of the cached data, in bytes
}

type cached struct {
	header Header
	stored []byte // nil if only the header is known
}

// maxCached is the capacity of a Cache in bytes. It is enough for all unmerged segments of a cluster that writes 200 KB
// per second after compression.
const maxCached = 16 << 20

// add caches a segment. If stored is nil or the cache is full, only the header is cached.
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

// get returns the cached segment for a listed object. It reports a miss if the object's size differs from the cached
// segment's size.
func (c *Cache) get(o *object) (cached, bool) {
	if c == nil || o.merged {
		return cached{}, false
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	s, ok := c.segments[o.from]
	return s, ok && int64(len(s.header.lines))+s.header.Stored.Size == o.Size
}

// trim evicts the segments that were merged or pruned, according to the given listing of the log.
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
