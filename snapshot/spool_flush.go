package snapshot

import (
	"context"
	"errors"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
)

// drainSize is how many bytes may accumulate in the disk's write cache. A disk persists this amount within a tenth of a second.
const drainSize = 16 * atomicfile.PacedSize

// startFlush starts writing the spool to disk in the background as it grows. It writes in small steps, because a large
// flush would delay every write of an etcd member on this host.
func (s *Spool) startFlush() {
	due := make(chan struct{}, 1)
	s.flushing.Go(func() {
		defer close(due)
		defer fail.Catch(&s.flushErr[0])
		s.flushErr[0] = s.flush(due)
	})
	s.flushing.Go(func() {
		defer fail.Catch(&s.flushErr[1])
		s.flushErr[1] = s.drain(due)
	})
}

// flush writes the spool to disk in small steps. After every drainSize bytes, it signals that the disk's cache should be drained.
func (s *Spool) flush(due chan<- struct{}) error {
	for off := int64(0); ; off += atomicfile.PacedSize {
		if s.wait(context.Background(), off+atomicfile.PacedSize) != nil {
			return nil // the final sync writes the remaining data
		}
		if err := atomicfile.FlushPaced(s.f, off, atomicfile.PacedSize); err != nil {
			return err
		}

		if (off+atomicfile.PacedSize)%drainSize == 0 {
			select {
			case due <- struct{}{}:
			default:
				// An earlier request to write out the disk's cache is still waiting in the channel.
			}
		}
	}
}

func (s *Spool) drain(due <-chan struct{}) error {
	for range due {
		if err := s.output.DrainDisk(); err != nil {
			return err
		}
	}
	return nil
}

// waitFlushed waits for the background flush, which stops soon after End. The caller must check the error, because the
// kernel reports a failed write only once.
func (s *Spool) waitFlushed() error {
	s.flushing.Wait()
	return errors.Join(s.flushErr[:]...)
}
