package dbfile

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// The checks read a db page by page, and an upload reads it in other pieces. Both must get the same bytes.
func TestZeroFreePagesDoesNotDependOnThePieces(t *testing.T) {
	const pageSize, pages = 1024, 70
	random := rand.New(rand.NewPCG(1, 0))

	for range 200 {
		r := &Report{PageSize: pageSize, TotalSize: pages * pageSize, reached: newBitmap(pages)}
		got := bytes.Repeat([]byte{0xff}, pages*pageSize+DigestSize)
		want := bytes.Clone(got)
		for page := 2; page < pages; page++ {
			if random.IntN(2) == 0 {
				r.reached.set(pageID(page))
			} else {
				clear(want[page*pageSize:][:pageSize])
			}
		}

		for off := 0; off < len(got); {
			end := min(off+random.IntN(3*pageSize), len(got))
			r.ZeroFreePages(got[off:end:end], int64(off))
			off = end
		}

		if !bytes.Equal(got, want) {
			t.Fatalf("wrong bytes with the pages in use %x", r.reached)
		}
	}
}
