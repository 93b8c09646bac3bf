package diskspace

import (
	"context"
	"errors"
	"io"
)

// meterStep is the number of bytes that are written between two checks. It is much smaller than [EtcdReserve].
const meterStep = 1 << 20

// A Meter repeats [Check] while a file grows. One check is not enough, because the final size may be unknown and other
// writers may use the same space.
//
// A Meter is not safe for concurrent use. A nil Meter allows all writes.
type Meter struct {
	check   func(written, need int64) error
	written int64
	allowed int64 // bytes until the next check
}

// NewMeter returns a meter for a file in the given directory. The meter passes the context and the hint to [Check].
func NewMeter(ctx context.Context, dir, hint string) *Meter {
	return &Meter{check: func(written, need int64) error { return checkMore(ctx, dir, written, need, hint) }}
}

// Allow checks whether n more bytes may be written, and must be called before each write. The only error that it returns
// is [ErrReserved]. It ignores a full disk, because the write itself then fails.
func (m *Meter) Allow(n int64) error {
	if m == nil {
		return nil
	}

	if m.allowed < n {
		step := max(n, meterStep)
		err := m.check(m.written, step)
		if errors.Is(err, ErrReserved) {
			// The disk has no room for meterStep bytes, but the file may be almost complete. Check only the requested n
			// bytes.
			step = n
			err = m.check(m.written, n)
		}
		if errors.Is(err, ErrReserved) {
			return err
		}
		m.allowed = step
	}

	m.allowed -= n
	m.written += n
	return nil
}

// Writer returns a writer that calls [Meter.Allow] before each write to w.
func (m *Meter) Writer(w io.Writer) io.Writer { return meteredWriter{m, w} }

type meteredWriter struct {
	meter *Meter
	to    io.Writer
}

func (w meteredWriter) Write(p []byte) (int, error) {
	if err := w.meter.Allow(int64(len(p))); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}
