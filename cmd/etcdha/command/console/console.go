// Package console prints human-readable text and prompts. All text goes through a writer called a screen. A screen escapes
// control characters, and wraps prose to the width of the terminal. Write tables to [Verbatim], and write data for programs to
// [DataWriter].
package console

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"

	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/timer"
)

// A Console is where a command prints, logs and asks.
type Console struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer // human-readable text; write data to DataWriter(Stdout)
	Log            *slog.Logger
	Now            func() time.Time
	Bars           bool // progress is shown by a bar, and not in the log
	PlainLog       bool // log plain sentences; see [NewLog]
}

// progressTick is the interval of progress messages in the log.
const progressTick = 30 * time.Second

// Progress returns a function that shows the progress of a stream in bytes: as a bar on a terminal,
// otherwise in the log.
func (c *Console) Progress(what string) func(done, total int64) {
	if c.Bars {
		return barProgress(what)
	}

	last := c.Now()
	return func(done, total int64) {
		if t := c.Now(); t.Sub(last) >= progressTick {
			last = t
			c.Log.Info(what, "done", Size(done), "of", Size(total))
		}
	}
}

func barProgress(what string) func(done, total int64) {
	var bar *progressbar.ProgressBar
	return func(done, total int64) {
		if bar == nil {
			bar = progressbar.NewOptions64(total,
				progressbar.OptionSetDescription(what), progressbar.OptionSetWriter(os.Stderr),
				progressbar.OptionShowBytes(true), progressbar.OptionUseIECUnits(true),
				progressbar.OptionThrottle(100*time.Millisecond), progressbar.OptionClearOnFinish(),
				progressbar.OptionFullWidth(), progressbar.OptionSetRenderBlankState(true))
			if done < total { // too early to compute a speed
				return
			}
		}
		_ = bar.Set64(min(done, bar.GetMax64())) // errors of the progress bar are ignored
	}
}

// Waiting shows a status text until the returned function is called. On a terminal, it updates one line with the elapsed time.
// Otherwise, it logs periodically.
func (c *Console) Waiting(state func() string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var showing sync.WaitGroup
	showing.Go(func() {
		if !c.Bars {
			for timer.Sleep(ctx, progressTick) == nil {
				c.Log.Info(state())
			}
			return
		}

		for seconds := 1; timer.Sleep(ctx, time.Second) == nil; seconds++ {
			shown := text.Fit(state(), Width(os.Stderr)-len(" [10000s] "))
			ShowStatus(os.Stderr, fmt.Sprintf("%s [%ds]", shown, seconds))
		}
		ClearStatus()
	})

	return func() { cancel(); showing.Wait() }
}
