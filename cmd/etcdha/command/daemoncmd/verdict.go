package daemoncmd

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/status"
)

// Verdict is the verdict of etcdha status, for the output of other commands.
type Verdict struct {
	Level    string `json:"level"` // safe, warning, danger, or unknown
	Headline string `json:"headline"`
}

// String returns the verdict as one line that is safe to show on a terminal.
func (v *Verdict) String() string {
	return fmt.Sprintf("Verdict of etcdha status: %s: %s", v.Level, text.Line(v.Headline))
}

// StartVerdict starts computing, in the background, the verdict that "etcdha status" would give. It returns a function that
// waits for this verdict, at most until the time limit has passed. A verdict is computed only if the command's members and
// stores both belong to the same configured cluster. Otherwise, the returned function returns nil.
func StartVerdict(ctx context.Context, c *cmdline.Call, s option.Settings, limit time.Duration) (wait func() *Verdict) {
	if s.Live == nil || s.Cluster != s.Live {
		return func() *Verdict { return nil }
	}

	done := make(chan *Verdict, 1)
	go func() {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()

		v, err := timer.Within(ctx, c.Log, 0, func() (status.Verdict, error) { return judgeConfigured(ctx, c, s) })
		switch {
		case ctx.Err() != nil:
			done <- &Verdict{"unknown", fmt.Sprintf("a member or a store did not respond within %s", limit)}
		case err != nil:
			done <- &Verdict{"unknown", err.Error()}
		default:
			done <- &Verdict{v.Level.String(), v.Headline}
		}
	}()

	return func() *Verdict { return <-done }
}

func judgeConfigured(ctx context.Context, c *cmdline.Call, s option.Settings) (status.Verdict, error) {
	o := serviceOptions{config: s.File, election: defaultElection}
	fleet, err := o.inspect(ctx, c, func(string) (*config.File, error) { return s.Alone(), nil })
	if err != nil {
		return status.Verdict{}, err
	}
	return status.Judge(fleet.Clusters[0], fleet.Now), nil
}
