package command

import (
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/schollz/progressbar/v3"
	"github.com/urfave/cli/v2"
)

// A console is where a command prints, logs and asks.
type console struct {
	stdin          io.Reader
	stdout, stderr io.Writer // for people; data goes to dataWriter(stdout)
	log            *slog.Logger
	now            func() time.Time
	bars           bool // progress is shown by a bar, and not in the log
}

func newConsole(c *cli.Context) console {
	return console{c.App.Reader, c.App.Writer, c.App.ErrWriter, newLog(c), now, isTerminal(os.Stderr) && !c.Bool("quiet") && !logsJSON(c)}
}

// progressTick is the interval of progress messages in the log.
const progressTick = 30 * time.Second

// progress returns a function that shows the progress of a stream in bytes: as a bar on a terminal,
// otherwise in the log.
func (c *console) progress(what string) func(done, total int64) {
	if c.bars {
		return barProgress(what)
	}
	last := c.now()
	return func(done, total int64) {
		if t := c.now(); t.Sub(last) >= progressTick {
			last = t
			c.log.Info(what, "done", size(done), "of", size(total))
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
				progressbar.OptionFullWidth())
		}
		_ = bar.Set64(min(done, bar.GetMax64())) // errors of the progress bar are ignored
	}
}
