package dbfile

import (
	"hash/maphash"
	"math/bits"
)

// KeyMap is a compact map from keys to numbers. It uses at most 24 bytes per key, because it stores a 64-bit digest
// instead of the key, in a 16-byte slot. Each shard grows separately, by a quarter at a time.
//
// With 10 million keys, two digests collide in one of 400,000 runs. The seed differs in each run, so a second run gives
// the right result.
type KeyMap struct {
	seed   maphash.Seed
	shards [256]shard
}

type shard struct {
	slots []slot
	used  int
}

type slot struct {
	digest uint64 // 0 marks an empty slot
	number uint64
}

// A shard starts with firstSlots slots, and grows when it is five sixths full. Probing is slow in a fuller table.
const (
	fullNumerator   = 5
	fullDenominator = 6
	firstSlots      = 16
)

// NewKeyMap returns an empty map.
func NewKeyMap() *KeyMap { return &KeyMap{seed: maphash.MakeSeed()} }

// Set maps key to number, replacing any previous number.
func (m *KeyMap) Set(key []byte, number uint64) {
	h := m.hash(key)
	shard := &m.shards[h>>56]
	if (shard.used+1)*fullDenominator > len(shard.slots)*fullNumerator {
		shard.grow()
	}

	slot := shard.find(h)
	if slot.digest == 0 {
		shard.used++
	}
	slot.digest = h
	slot.number = number
}

// Get returns the number stored for key, and reports whether the key is in the map.
func (m *KeyMap) Get(key []byte) (number uint64, ok bool) {
	h := m.hash(key)
	shard := &m.shards[h>>56]
	if len(shard.slots) == 0 {
		return 0, false
	}
	slot := shard.find(h)
	return slot.number, slot.digest != 0
}

func (m *KeyMap) hash(key []byte) uint64 {
	return max(1, maphash.Bytes(m.seed, key))
}

// find returns the slot that holds digest h, or else the empty slot where h belongs.
func (s *shard) find(h uint64) *slot {
	// The top byte of h selected the shard. The remaining bits, scaled to the table size, select the slot.
	i, _ := bits.Mul64(h<<8, uint64(len(s.slots)))
	for s.slots[i].digest != 0 && s.slots[i].digest != h {
		i++
		if i == uint64(len(s.slots)) {
			i = 0
		}
	}
	return &s.slots[i]
}

func (s *shard) grow() {
	old := s.slots
	s.slots = make([]slot, max(firstSlots, len(old)+len(old)/4))
	for _, o := range old {
		if o.digest != 0 {
			*s.find(o.digest) = o
		}
	}
}
