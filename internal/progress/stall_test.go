package progress_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestWorkIsCanceledOnlyWhenItStalls(t *testing.T) {
	const limit = 20 * time.Second
	for name, step := range map[string]func(context.Context){
		"note":  progress.Note,
		"read":  func(ctx context.Context) { _, _ = io.ReadAll(progress.Reader(ctx, strings.NewReader("x"), 0, nil)) },
		"write": func(ctx context.Context) { _, _ = io.WriteString(progress.Writer(ctx, io.Discard, 0, nil), "x") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := progress.UntilStalled(t.Context(), limit)
				defer cancel()

				for range 10 {
					time.Sleep(limit - time.Second)
					step(ctx)
				}
				expect.NoError(t, ctx.Err())

				last := time.Now()
				<-ctx.Done()
				expect.Equal(t, "time without progress", time.Since(last), limit)
				expect.ErrorIs(t, context.Cause(ctx), progress.ErrStalled)
			})
		})
	}
}
