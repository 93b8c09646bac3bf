package dbfile

// minParallelPages is the smallest db, in pages, that is walked in parallel. For a smaller db, starting a second
// goroutine costs more time than it saves.
const minParallelPages = 4096

// halves walks the two halves of the tree at root in parallel. It splits the root's children into two groups. The first
// callback receives the key-value pairs under the first group, and the second callback receives the remaining pairs.
func (w *walk) halves(root pageID, depth int, pair, secondHalf pairFunc) error {
	p, err := w.read(singlePage(root), depth)
	if err != nil {
		return err
	}

	if p.isLeaf() {
		return w.leaf(root, p, bounds{}, depth, w.pairs(nil, pair))
	}
	if err := checkBranch(root, p, bounds{}); err != nil {
		return err
	}

	count := int(p.count)
	second := &walk{ctx: w.ctx, file: w.file, reached: w.reached}
	wait := start(func() error {
		return second.children(p, count/2, count, bounds{}, nil, depth, second.pairs(nil, secondHalf))
	})

	err = w.children(p, 0, count/2, bounds{}, nil, depth, w.pairs(nil, pair))
	if secondErr := wait(); err == nil {
		err = secondErr
	}
	return err
}

// start calls f in a new goroutine. The returned function waits for f and returns its error. If f panicked, wait panics
// with the same value, so that the caller can recover in its own goroutine.
func start(f func() error) (wait func() error) {
	var err error
	var panicked any
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { panicked = recover() }()
		err = f()
	}()

	return func() error {
		<-done
		if panicked != nil {
			panic(panicked)
		}
		return err
	}
}
