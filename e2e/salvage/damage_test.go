package salvage

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
)

// A damage is a kind of fault in the newest file with a suffix.
type damage struct{ file, kind string }

func (d damage) String() string { return d.file + ": " + d.kind }

func randomDamage(random *rand.Rand) damage {
	return damage{
		file: pick(random, []string{"db", "db", "db", "db", "db", "db", "wal", "wal", "wal", "snap"}),
		kind: pick(random, []string{"zeros", "zeros", "old", "old", "old", "torn", "torn", "flipped", "flipped", "cut", "emptied", "deleted"}),
	}
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

// apply returns a damaged copy of a disk. Blocks that were written since the earlier state are the likely victims of a power cut.
func (d damage) apply(random *rand.Rand, now, earlier disk) disk {
	damaged, name := maps.Clone(now), now.newest(d.file)
	data := bytes.Clone(now[name])
	used := len(bytes.TrimRight(data, "\x00"))
	if used == 0 {
		return damaged
	}

	old := make([]byte, len(data))
	copy(old, earlier[name])
	blocks, oldBlocks := slices.Collect(slices.Chunk(data, blockSize)), slices.Collect(slices.Chunk(old, blockSize))
	var written []int
	for i := range blocks {
		if !bytes.Equal(blocks[i], oldBlocks[i]) {
			written = append(written, i)
		}
	}

	for range 1 + random.IntN(3) {
		i := random.IntN(used) / blockSize
		needsWritten := d.kind == "old" || d.kind == "torn"
		if len(written) > 0 && (needsWritten || random.IntN(2) == 0) {
			i = pick(random, written)
		}
		switch at := random.IntN(len(blocks[i])); d.kind {
		case "zeros":
			clear(blocks[i])
		case "old":
			copy(blocks[i], oldBlocks[i])
		case "torn": // at a sector
			copy(blocks[i][at&^511:], oldBlocks[i][at&^511:])
		case "flipped":
			blocks[i][at] ^= 1 << random.IntN(8)
		}
	}

	switch damaged[name] = data; d.kind {
	case "cut":
		damaged[name] = data[:random.IntN(used)]
	case "emptied":
		damaged[name] = nil
	case "deleted":
		delete(damaged, name)
	}
	return damaged
}

// isRolledBack reports whether a WAL has lost its end, and has only zeros after the end of a record.
// It equals the WAL of an earlier power cut.
func isRolledBack(whole, damaged disk) bool {
	name := whole.newest("wal")
	used, end := len(bytes.TrimRight(damaged[name], "\x00")), 0
	for end < used {
		size := int(binary.LittleEndian.Uint32(whole[name][end:]))
		end += 8 + (size+7)&^7
	}
	isShorter := end > 0 && end < len(bytes.TrimRight(whole[name], "\x00")) && end < len(damaged[name])
	return isShorter && bytes.Equal(whole[name][used:end], damaged[name][used:end])
}
