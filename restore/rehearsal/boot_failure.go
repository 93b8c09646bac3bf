package rehearsal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// emptyBootTimeout is the time limit for starting a member that has no db to read.
const emptyBootTimeout = time.Minute

// explainBootFailure finds out whether the snapshot has caused bootErr. If so, it returns bootErr. If this host or the etcd
// command is at fault, it returns a [throwaway.ErrHost], so that the backup is not marked as damaged.
//
// The snapshot is at fault only if the same command starts without data, and its version accepts the snapshot.
func (s *stages) explainBootFailure(ctx context.Context, bootErr error) error {
	if errors.Is(bootErr, throwaway.ErrHost) {
		return bootErr
	}
	if err := s.cluster.Killed(); err != nil {
		return err
	}

	// The empty member needs the memory and the disk space of the failed ones. Their logs stay.
	s.cluster.Kill()
	for _, m := range s.cluster.Members {
		if err := os.RemoveAll(m.DataDir); err != nil {
			return asHostError(err)
		}
	}

	version, err := s.bootEmpty(ctx)
	if err != nil {
		err = asHostError(fmt.Errorf("%s does not start even without data: %w", s.Command[0], err))
		return fail.WithHint(err, "this says nothing about the backup. If you have set --etcd or rehearsal.etcd, check that it is an etcd server")
	}

	// A retry cannot help, so report a wrong setting.
	if err := (etcdversion.Server{Version: version}).Check(s.snap.Report.StorageVersion); err != nil {
		err = fail.As(throwaway.ErrHost, fail.Usagef("%v", err))
		return fail.WithHint(err, "this says nothing about the backup. Set --etcd or rehearsal.etcd to a newer etcd")
	}

	return bootErr
}

// bootEmpty starts one member without data, and returns its etcd version.
func (s *stages) bootEmpty(ctx context.Context) (version string, err error) {
	ctx, cancel := context.WithTimeout(ctx, min(s.BootTimeout, emptyBootTimeout))
	defer cancel()

	c, err := s.newCluster(1, s.token)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, c.Close()) }()

	if err := c.Start(ctx); err != nil {
		return "", err
	}

	url := c.Members[0].ClientURL
	config := c.Config()
	client, err := config.Dial(url)
	if err != nil {
		return "", err
	}
	defer client.Close()

	status, err := client.Status(ctx, url)
	if err != nil {
		return "", err
	}
	return status.Version, nil
}
