package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// emptyBootTimeout is the time limit for starting a member that has no db to read.
const emptyBootTimeout = time.Minute

// errWrongEtcd means that the etcd command cannot run the snapshot, even if the snapshot is intact.
var errWrongEtcd = errors.New("wrong etcd")

// explainBootFailure returns bootErr if the snapshot has caused it. That is so only if the same command starts without data,
// and is not too old for the snapshot.
//
// Otherwise, it returns an errWrongEtcd or a [throwaway.ErrHost]. These do not mark the backup as failed.
func (s *stages) explainBootFailure(ctx context.Context, bootErr error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err := cmp.Or(s.cluster.Killed(), bootErr); errors.Is(err, throwaway.ErrHost) {
		return err
	}

	// Free the members' memory. Keep their files, so that a full disk is still full.
	s.cluster.Kill()
	if err := diskspace.Check(ctx, s.Dir, walAllowance, diskSpaceHint); err != nil {
		return asHostError(err)
	}

	version, err := s.bootEmpty(ctx)
	if errors.Is(err, errWrongEtcd) {
		return err
	}
	if err != nil {
		return asHostError(fmt.Errorf("start etcd without data: %w", err))
	}

	server := etcdversion.Server{Version: version}
	if err := server.Check(s.snap.Report.StorageVersion); err != nil {
		return wrongEtcd(err.Error(), "Set --etcd or rehearsal.etcd to a newer etcd binary")
	}

	return bootErr
}

// bootEmpty starts one member without data, and returns its etcd version. If the command exits, and that is not a
// [throwaway.ErrHost], the error is an errWrongEtcd.
func (s *stages) bootEmpty(ctx context.Context) (version string, err error) {
	ctx, cancel := context.WithTimeout(ctx, min(s.BootTimeout, emptyBootTimeout))
	defer cancel()

	c, err := s.newCluster(1, s.token)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, c.Close()) }()

	if err := c.Start(ctx); err != nil {
		err = cmp.Or(c.Killed(), err)
		if errors.Is(err, throwaway.ErrHost) || ctx.Err() != nil {
			return "", err
		}
		return "", wrongEtcd("etcd does not start even without data: "+err.Error(),
			"Read the member's log. If you have set --etcd or rehearsal.etcd, check that it names an etcd server")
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

// wrongEtcd returns an errWrongEtcd. It is also a [fail.ErrUsage], because a setting chooses the command. The daemon therefore
// alerts at once, and does not retry.
func wrongEtcd(message, advice string) error {
	err := fail.As(errWrongEtcd, fail.Usagef("%s", message))
	return fail.WithHint(err, "this says nothing about the backup. %s", advice)
}
