package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership/quorum"
)

// updatesPrefix, followed by a member's id, is the key of an [UpdateRecord] in etcd. The value is JSON.
const updatesPrefix = etcdclient.OwnPrefix + "updated/"

// An UpdateRecord says that a running member was given new peer URLs. It stays in etcd until a command finds that the
// member uses them, so that it stops later commands too.
type UpdateRecord struct {
	Member   quorum.ID `json:"member"`
	PeerURLs []string  `json:"peerURLs"`
	Started  time.Time `json:"started,omitzero"` // when the member's etcd had started; zero if unknown
}

// An UpdateRecorder keeps at most one [UpdateRecord] for each member.
type UpdateRecorder interface {
	// Updates returns the records that the member at an endpoint has. It needs no quorum.
	Updates(ctx context.Context, endpoint string) ([]UpdateRecord, error)

	RecordUpdate(ctx context.Context, endpoint string, record UpdateRecord) error
	ForgetUpdate(ctx context.Context, endpoint string, member quorum.ID) error
}

// Updates implements [UpdateRecorder]. It returns no records to a user who may not read them, because that user can only
// make a dry run. It returns none during a CORRUPT alarm either, which refuses all reads, and is cleared by a removal.
func (c *EtcdClient) Updates(ctx context.Context, endpoint string) (records []UpdateRecord, _ error) {
	conn, err := c.conn(ctx, endpoint)
	if err != nil {
		return nil, err
	}

	found, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{
		Key: []byte(updatesPrefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(updatesPrefix)), Serializable: true,
	})
	switch cause := rpctypes.Error(err); {
	case errors.Is(cause, rpctypes.ErrPermissionDenied), errors.Is(cause, rpctypes.ErrUserEmpty), errors.Is(cause, rpctypes.ErrCorrupt):
		return nil, nil
	case err != nil:
		return nil, c.explain(ctx, endpoint, err, changeRoleHint)
	}

	for _, kv := range found.Kvs {
		var record UpdateRecord
		if json.Unmarshal(kv.Value, &record) == nil { // a foreign value must not block all changes
			records = append(records, record)
		}
	}
	return records, nil
}

// RecordUpdate implements [UpdateRecorder].
func (c *EtcdClient) RecordUpdate(ctx context.Context, endpoint string, record UpdateRecord) error {
	value, err := json.Marshal(record)
	if err != nil {
		return fmt.Errorf("encode the record of an update: %w", err)
	}
	conn, err := c.conn(ctx, endpoint)
	if err != nil {
		return err
	}

	_, err = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(updatesPrefix + record.Member.String()), Value: value})
	return c.explain(ctx, endpoint, err, changeRoleHint)
}

// ForgetUpdate implements [UpdateRecorder].
func (c *EtcdClient) ForgetUpdate(ctx context.Context, endpoint string, member quorum.ID) error {
	conn, err := c.conn(ctx, endpoint)
	if err != nil {
		return err
	}

	_, err = pb.NewKVClient(conn).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(updatesPrefix + member.String())})
	return c.explain(ctx, endpoint, err, changeRoleHint)
}
