package progress_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A copy ends with its context, on either side of it, and reports what has passed.
func TestCopy(t *testing.T) {
	const content = "ten bytes."
	for name, copying := range map[string]func(context.Context, io.Writer, io.Reader, progress.Report) error{
		"reader": func(ctx context.Context, w io.Writer, r io.Reader, report progress.Report) error {
			_, err := io.Copy(w, progress.Reader(ctx, r, int64(len(content)), report))
			return err
		},
		"writer": func(ctx context.Context, w io.Writer, r io.Reader, report progress.Report) error {
			_, err := io.Copy(progress.Writer(ctx, w, int64(len(content)), report), r)
			return err
		},
	} {
		var copied strings.Builder
		var done, total int64
		ctx, cancel := context.WithCancel(t.Context())
		err := copying(ctx, &copied, strings.NewReader(content), func(d, all int64) { done, total = d, all })
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		expect.Equal(t, name+": copied", copied.String(), content)
		expect.Equal(t, name+": bytes reported as done", done, int64(len(content)))
		expect.Equal(t, name+": reported total", total, int64(len(content)))
		cancel()
		if err := copying(ctx, &copied, strings.NewReader(content), nil); !errors.Is(err, context.Canceled) || copied.String() != content {
			t.Errorf("%s: after its end %q, %v", name, copied.String(), err)
		}
	}
}
