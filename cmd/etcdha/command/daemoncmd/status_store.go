package daemoncmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/observed"
)

// levelOK is the level of a store without a problem. It is not "safe", because the members were not asked.
const levelOK = "ok"

// newestJSON is the JSON output of status --store for one store.
type newestJSON struct {
	Cluster string       `json:"cluster"`
	Store   string       `json:"store"`
	Level   string       `json:"level"` // ok, warning or danger
	Reasons []reasonJSON `json:"reasons"`
	Backup  *backupJSON  `json:"backup"` // the newest backup that is not suspicious, or null

	reasons []status.Reason
}

type backupJSON struct {
	ID         string    `json:"id"`
	Started    time.Time `json:"started"`
	AgeSeconds int64     `json:"ageSeconds"`
	Revision   int64     `json:"revision"`
	StoredSize int64     `json:"storedBytes"`
	Encrypted  bool      `json:"encrypted"`
	State      string    `json:"state"` // damaged, verified or rehearsed
}

// printNewest judges the newest backup of each given store. It returns a [fail.ErrFindings] if one of them has a problem.
func printNewest(ctx context.Context, c *cmdline.Call, o *statusOptions) error {
	stores, err := o.store.OpenAll(ctx, c, 0)
	if err != nil {
		return err
	}
	all, err := source.Read(ctx, stores, func(ctx context.Context, s source.Store) (newestJSON, error) {
		return o.judgeNewest(ctx, c, s)
	})
	if err != nil {
		return err
	}

	var failed []error
	for _, p := range stores.Failed {
		failed = append(failed, p.Reason)
		reason := status.Reason{Level: status.Danger, Text: "the store cannot be read"}
		all = append(all, newestJSON{
			Cluster: all[0].Cluster, Store: source.Place(p.URL), Level: reason.Level.String(),
			Reasons: []reasonJSON{{Level: reason.Level.String(), Text: reason.Text}}, reasons: []status.Reason{reason},
		})
	}

	done, err := o.format.Print(c.Stdout, all)
	if err != nil {
		return err
	}

	for _, n := range all {
		if !done {
			n.print(c.Stdout)
		}
		if n.Level != levelOK {
			failed = append(failed, fail.As(fail.ErrFindings, fmt.Errorf("not ok: %s", n.Store)))
		}
	}
	return errors.Join(failed...)
}

func (o *statusOptions) judgeNewest(ctx context.Context, c *cmdline.Call, s source.Store) (newestJSON, error) {
	catalog := s.Catalog
	now := cmdline.Now()
	seen, err := observed.Newest(ctx, catalog, now)
	if err != nil {
		return newestJSON{}, err
	}
	lastRun, err := observed.LastRun(ctx, catalog, jobname.Snapshot)
	if err != nil {
		return newestJSON{}, err
	}

	if isEmpty := len(seen.Backups) == 0 && seen.Withheld.Err == ""; isEmpty && lastRun == nil {
		if err := o.checkPlace(ctx, c, s); err != nil {
			return newestJSON{}, err
		}
	}

	// The hints must name the cluster even if the user has not, as in a store with only one cluster.
	typed := *c
	if !o.store.HasCluster(c) && catalog.Cluster != option.DefaultName {
		typed.Typed = maps.Clone(c.Typed)
		typed.Typed["cluster"] = []string{catalog.Cluster}
	}

	n := newestJSON{Cluster: catalog.Cluster, Store: seen.Name, Level: levelOK, Reasons: []reasonJSON{}}
	worst := status.Safe
	for _, r := range status.JudgeNewest(seen, lastRun, o.maxAge, now) {
		r.Hint = option.AddTypedFlags(&typed, r.Hint)
		n.reasons = append(n.reasons, r)
		n.Reasons = append(n.Reasons, reasonJSON{r.Level.String(), r.Text, r.Hint})

		worst = max(worst, r.Level)
		n.Level = worst.String()
	}

	if b := seen.Latest(status.Failed); b != nil {
		n.Backup = &backupJSON{
			ID: b.ID, Started: b.Started, AgeSeconds: int64(max(now.Sub(b.Started), 0).Seconds()),
			Revision: b.Revision, StoredSize: b.StoredSize, Encrypted: b.Encrypted, State: stateOf(b),
		}
	}
	return n, nil
}

// checkPlace returns an error or warns if a store has no backups because the user has named the wrong cluster or directory.
func (o *statusOptions) checkPlace(ctx context.Context, c *cmdline.Call, s source.Store) error {
	listed, err := s.Catalog.Index(ctx)
	if err != nil || len(listed) > 0 { // emergency backups do not count as the newest
		return err
	}

	if err := option.NoBackups(ctx, slog.New(slog.DiscardHandler), s.Catalog); err != nil {
		return o.store.WithNearby(ctx, c, err, s)
	}
	o.store.WarnOfNearby(ctx, c, s)
	return nil
}

// stateOf returns the result of a backup's checks in one word. Every backup was verified when it was saved.
func stateOf(b *status.Backup) string {
	switch b.Rung {
	case status.Failed:
		return "damaged"
	case status.Rehearsed:
		return "rehearsed"
	}
	return "verified"
}

func (n newestJSON) print(w io.Writer) {
	console.Printf(w, "%s in %s\n", n.Cluster, n.Store)
	for _, r := range n.reasons {
		printCause(w, status.Cause{Reason: r})
	}

	b := n.Backup
	if b == nil {
		return
	}
	age := status.Age(time.Duration(b.AgeSeconds) * time.Second)
	if n.Level == levelOK {
		console.Printf(w, "  %s  the newest backup is %s old, and the store delivers it\n", mark(w, status.Safe, levelOK), age)
	}

	encryption := "not encrypted"
	if b.Encrypted {
		encryption = "encrypted"
	}
	facts := []string{age + " old", console.Size(b.StoredSize), encryption, b.State}
	console.Printf(w, "  backup   %s: %s\n", b.ID, strings.Join(facts, ", "))
}
