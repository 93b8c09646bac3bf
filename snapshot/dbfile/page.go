package dbfile

import (
	"encoding/binary"
	"sync/atomic"
)

// pageID is a page number: the page's offset in the file divided by the page size.
type pageID uint64

// Sizes and flags of bbolt's page layout (internal/common/page.go of bbolt). All integers are little-endian.
const (
	pageHeaderSize = 16 // id u64, flags u16, count u16, overflow u32
	elementSize    = 16 // leaf: flags, pos, ksize, vsize u32; branch: pos, ksize u32, child u64
	bucketSize     = 16 // root u64, sequence u64; an inline page follows if root is 0

	flagBranch   = 0x01
	flagLeaf     = 0x02
	flagMeta     = 0x04
	flagFreelist = 0x10

	elementIsBucket = 0x01

	// maxRun is the maximum size in bytes of a page together with its overflow pages. In a real db, this size is at most 30
	// MiB, because bbolt puts at most three oversized values in one page, and etcd supports requests of up to 10 MiB.
	// maxRun is about eight times 30 MiB, which still fits in memory.
	maxRun = 256 << 20
)

type header struct {
	id       pageID
	flags    uint16
	count    uint16
	overflow uint32
}

func parseHeader(b []byte) header {
	le := binary.LittleEndian
	return header{
		id:       pageID(le.Uint64(b)),
		flags:    le.Uint16(b[8:]),
		count:    le.Uint16(b[10:]),
		overflow: le.Uint32(b[12:]),
	}
}

// page is a branch or leaf page whose element table has been validated. Every element lies within data, so the methods
// cannot go out of bounds.
type page struct {
	header
	data []byte // the page and its overflow pages, including the header
}

type element struct {
	key      []byte
	value    []byte // set only in leaf pages
	child    pageID // set only in branch pages
	isBucket bool   // set only in leaf pages
}

// parsePage checks the header and the element table of the page in data. The where argument is the page number to
// report in errors. For an inline page, pass the number of the enclosing page.
func parsePage(where pageID, data []byte) (page, error) {
	if len(data) < pageHeaderSize {
		return page{}, corrupt(where, "page of %d bytes is too small for a header", len(data))
	}

	p := page{header: parseHeader(data), data: data}
	if p.flags != flagBranch && p.flags != flagLeaf {
		return page{}, corrupt(where, "expected a branch or leaf page, found type %#x", p.flags)
	}

	// bbolt writes keys and values without gaps, in the order of the element table. Checking this detects a corrupted
	// offset even if the offset is still in bounds.
	next := pageHeaderSize + elementSize*int(p.count)
	if next > len(data) {
		return page{}, corrupt(where, "%d elements do not fit in the page", p.count)
	}

	le := binary.LittleEndian
	for i := range int(p.count) {
		at := pageHeaderSize + elementSize*i
		var pos, size uint64
		if p.flags == flagLeaf {
			if flags := le.Uint32(data[at:]); flags > elementIsBucket {
				return page{}, corrupt(where, "element %d has unknown flags %#x", i, flags)
			}
			pos = uint64(le.Uint32(data[at+4:]))
			size = uint64(le.Uint32(data[at+8:])) + uint64(le.Uint32(data[at+12:]))
		} else {
			pos = uint64(le.Uint32(data[at:]))
			size = uint64(le.Uint32(data[at+4:]))
		}

		start := uint64(at) + pos
		if start != uint64(next) {
			return page{}, corrupt(where, "element %d starts at byte %d instead of %d", i, start, next)
		}
		if start+size > uint64(len(data)) {
			return page{}, corrupt(where, "element %d ends at byte %d, but the page has only %d bytes", i, start+size, len(data))
		}
		next = int(start + size)
	}

	return p, nil
}

func (p page) isLeaf() bool { return p.flags == flagLeaf }

// element returns element i, which must be less than p.count. The slices point
// into the page and are valid until its buffer is used again.
func (p page) element(i int) element {
	le := binary.LittleEndian
	at := pageHeaderSize + elementSize*i
	e := p.data[at : at+elementSize]

	if p.isLeaf() {
		start := at + int(le.Uint32(e[4:]))
		k := int(le.Uint32(e[8:]))
		v := int(le.Uint32(e[12:]))
		return element{
			key:      p.data[start : start+k : start+k],
			value:    p.data[start+k : start+k+v : start+k+v],
			isBucket: le.Uint32(e)&elementIsBucket != 0,
		}
	}

	start := at + int(le.Uint32(e))
	k := int(le.Uint32(e[4:]))
	return element{
		key:   p.data[start : start+k : start+k],
		child: pageID(le.Uint64(e[8:])),
	}
}

// bitmap is a set of page numbers, with one bit for each page of the file.
type bitmap []uint64

func newBitmap(pages pageID) bitmap { return make(bitmap, (pages+63)/64) }

func (b bitmap) has(id pageID) bool { return b[id/64]&(1<<(id%64)) != 0 }

func (b bitmap) set(id pageID) { b[id/64] |= 1 << (id % 64) }

// claim adds id to the set, and reports whether id was new. It is safe for concurrent use.
func (b bitmap) claim(id pageID) bool {
	bit := uint64(1) << (id % 64)
	return atomic.OrUint64(&b[id/64], bit)&bit == 0
}
