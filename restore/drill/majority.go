package drill

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// loseMajority simulates the loss of a majority, including the leader, and of their disks. It salvages a snapshot from
// the surviving members, and restores the snapshot into a new cluster.
func (d *drill) loseMajority(ctx context.Context, c *throwaway.Cluster) (string, error) {
	members, err := leaderFirst(ctx, c)
	if err != nil {
		return "", err
	}
	quorum := len(members)/2 + 1
	lost := members[:quorum]
	survivors := members[quorum:]

	client, err := d.play(ctx, c, "majority", lost, func() (err error) {
		for _, m := range survivors {
			c.KillMember(m) // an operator also stops the survivors before a salvage
		}
		for _, m := range lost {
			err = errors.Join(err, os.RemoveAll(m.DataDir))
		}
		return err
	})
	if err != nil {
		return "", err
	}

	file := filepath.Join(c.Dir, "salvaged.db")
	result, err := salvageSnapshot(ctx, survivors, file)
	if err != nil {
		return "", err
	}

	var down time.Duration
	var missing int
	err = d.restore(ctx, file, result.Report, func(ctx context.Context, next *throwaway.Cluster) (err error) {
		down = d.Now().Sub(client.writes.last)
		missing, err = client.countLostWrites(ctx, next, result.Certain)
		return err
	})
	if err != nil {
		return "", err
	}

	return fmt.Sprintf("no writes for %.1f s, until the cluster was rebuilt from the data on %s; acknowledged writes lost: %d of %d",
		down.Seconds(), names(survivors), missing, len(client.acknowledged)), nil
}

func names(members []*throwaway.Server) string {
	all := members[0].Name
	for _, m := range members[1:] {
		all += " and " + m.Name
	}
	return all
}

// salvageSnapshot writes a snapshot from the survivors' data directories to file, as "etcdha restore salvage" does.
func salvageSnapshot(ctx context.Context, survivors []*throwaway.Server, file string) (*salvage.Result, error) {
	var dirs []string
	for _, m := range survivors {
		dirs = append(dirs, m.DataDir)
	}

	plan, err := salvage.Open(ctx, salvage.Options{Dirs: dirs})
	if err != nil {
		return nil, err
	}
	defer plan.Close()

	return plan.Write(ctx, file)
}

// restore restores a snapshot into a new cluster, with all checks of a rehearsal. It runs the callback while the new
// cluster is up.
func (d *drill) restore(ctx context.Context, file string, report *dbfile.Report,
	callback func(context.Context, *throwaway.Cluster) error,
) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()

	fi, err := f.Stat()
	if err != nil {
		return err
	}
	db, err := dbfile.Open(f, fi.Size())
	if err != nil {
		return err
	}

	checks, logs, err := rehearsal.Run(ctx, rehearsal.Snapshot{ReaderAt: f, Size: fi.Size(), DB: db, Report: report}, rehearsal.Options{
		Members: d.Members, Command: d.Command, Dir: d.Dir, Keep: callback,
		BootTimeout: d.BootTimeout, Now: d.Now, Random: d.Random, Log: d.Log,
	})
	for _, name := range logs {
		d.Log.Info("kept the log of a member", "file", name)
	}
	return errors.Join(err, checks.Err())
}
