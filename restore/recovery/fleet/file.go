package fleet

import (
	"context"
	"fmt"
	"io"
	"path"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/restore/recovery"
)

// A File is a snapshot file that a recovery uses instead of the stores.
type File struct {
	*recovery.Backup
	Plain io.ReaderAt
}

// SendFile copies the snapshot file, if there is one, to the hosts that a plan restores or sets up. Call it before anything stops.
func (f *Fleet) SendFile(ctx context.Context, plan *recovery.Plan) (err error) {
	for _, step := range plan.Steps {
		for _, h := range step.On {
			if step.NeedsStore() && err == nil {
				err = f.sendFile(ctx, f.connection(h))
			}
		}
	}
	return err
}

func (f *Fleet) sendFile(ctx context.Context, c *hostConn) error {
	if f.File == nil || c.hasFile {
		return nil
	}

	defer f.announce(c.report.Name, "copy "+f.File.ID)()
	err := c.TempDir(ctx, path.Dir(recovery.SnapshotCopy))
	if err == nil {
		err = remote.Send(ctx, c, recovery.SnapshotCopy, f.File.Plain)
	}
	if err != nil {
		return fmt.Errorf("copy %s to %s: %w", f.File.ID, c.report.Name, err)
	}

	c.hasFile = true
	return nil
}
