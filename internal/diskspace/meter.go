package diskspace

import (
	"context"
	"errors"
	"io"
)

// meterStep is how many bytes are written between two checks. It is small beside [EtcdReserve].
const meterStep = 1 << 20

// A Meter repeats [Check] while a file grows: its size may be unknown, and other writers may have counted on the same space.
// It is not safe for concurrent use. A nil Meter allows everything.
type Meter struct {
	check   func(written, need int64) error
	written int64
	allowed int64 // bytes until the next check
}

// NewMeter returns a meter for a file in dir. The arguments are those of [Check].
func NewMeter(ctx context.Context, dir, hint string) *Meter {
	return &Meter{check: func(written, need int64) error { return checkMore(ctx, dir, written, need, hint) }}
}

// Allow is called before n bytes are written. Its error is [ErrReserved]; the write itself reports a disk that is full.
func (m *Meter) Allow(n int64) error {
	if m == nil {
		return nil
	}
	if m.allowed < n {
		step := max(n, meterStep)
		err := m.check(m.written, step)
		if errors.Is(err, ErrReserved) { // a whole step may be far more than the file
			step, err = n, m.check(m.written, n)
		}
		if errors.Is(err, ErrReserved) {
			return err
		}
		m.allowed = step
	}
	m.allowed, m.written = m.allowed-n, m.written+n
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
