package dbfile

// keySet remembers the newest record of each key: its revision, and whether it is a
// tombstone.
type keySet struct {
	// KeyMap stores main<<1 | tombstone for each key. This fits, because a main revision has 63 bits.
	KeyMap
}

func newKeySet() *keySet { return &keySet{*NewKeyMap()} }

// put records r as the newest record of its key.
func (s *keySet) put(r Record) {
	newest := uint64(r.Main) << 1
	if r.Tombstone {
		newest |= 1
	}
	s.Set(r.Key, newest)
}

// newest returns the revision of the key's newest record, and whether that record is a tombstone. ok is false if the
// key is not in the set.
func (s *keySet) newest(key []byte) (main int64, tombstone, ok bool) {
	newest, ok := s.Get(key)
	return int64(newest >> 1), newest&1 != 0, ok
}

// live counts the keys whose newest record is not a tombstone.
func (s *keySet) live() int64 {
	var n int64
	for _, shard := range s.shards {
		for _, slot := range shard.slots {
			if slot.digest != 0 && slot.number&1 == 0 {
				n++
			}
		}
	}
	return n
}
