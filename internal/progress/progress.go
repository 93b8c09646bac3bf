// Package progress wraps readers and writers so that they report their progress and fail once a context is done.
package progress

import (
	"context"
	"io"
)

// Report is a callback that receives the number of bytes transferred so far and the total number of bytes.
type Report = func(done, total int64)

// Reader wraps a reader so that it reports progress and fails once the context is done. The callback may be nil.
func Reader(ctx context.Context, r io.Reader, total int64, report Report) io.Reader {
	return &counted{ctx: ctx, next: r.Read, total: total, report: report}
}

// Writer wraps a writer so that it reports progress and fails once the context is done. The callback may be nil.
func Writer(ctx context.Context, w io.Writer, total int64, report Report) io.Writer {
	return &counted{ctx: ctx, next: w.Write, total: total, report: report}
}

type counted struct {
	ctx         context.Context
	next        func([]byte) (int, error)
	done, total int64
	report      Report
}

func (c *counted) Read(p []byte) (int, error)  { return c.pass(p) }
func (c *counted) Write(p []byte) (int, error) { return c.pass(p) }

func (c *counted) pass(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}

	n, err := c.next(p)
	if n > 0 {
		Note(c.ctx)
	}

	c.done += int64(n)
	if c.report != nil {
		c.report(c.done, c.total)
	}
	return n, err
}
