package dbfile

import "encoding/binary"

// freePages returns the number of free pages. It must be called after a complete walk: every page that the walk did not
// reach is free. If the db stores a freelist, the list must name exactly these pages. Snapshots store no freelist.
func (w *walk) freePages() (int64, error) {
	f := w.file
	freed := newBitmap(f.meta.pages)
	if f.meta.freelist != noFreelist {
		if err := w.readFreelist(freed); err != nil {
			return 0, err
		}
	}

	var free int64
	for id := pageID(2); id < f.meta.pages; id++ {
		switch {
		case w.reached.has(id) && freed.has(id):
			return 0, corrupt(id, "in use, but also listed as free")
		case !w.reached.has(id):
			if f.meta.freelist != noFreelist && !freed.has(id) {
				return 0, corrupt(id, "neither in use nor listed as free")
			}
			free++
		}
	}

	return free, nil
}

func (w *walk) readFreelist(freed bitmap) error {
	at := w.file.meta.freelist
	data, err := w.file.readRun(singlePage(at), new(window))
	if err != nil {
		return err
	}

	h := parseHeader(data)
	if h.flags != flagFreelist {
		return corrupt(at, "expected a freelist page, found type %#x", h.flags)
	}
	if err := w.markReached(at, h.overflow); err != nil {
		return err
	}

	le := binary.LittleEndian
	ids := data[pageHeaderSize:]
	count := uint64(h.count)
	// If the count is too large for the header, bbolt stores it in the first entry.
	if h.count == 0xFFFF {
		count = le.Uint64(ids)
		ids = ids[8:]
	}
	if count > uint64(len(ids)/8) {
		return corrupt(at, "freelist claims %d entries, more than fit in its page", count)
	}

	for i := range count {
		id := pageID(le.Uint64(ids[i*8:]))
		if id < 2 || id >= w.file.meta.pages {
			return corrupt(at, "freelist names page %d", id)
		}
		if freed.has(id) {
			return corrupt(id, "twice on the freelist")
		}
		freed.set(id)
	}

	return nil
}
