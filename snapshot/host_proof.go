package snapshot

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/timer"
)

// checkOwnsFiles checks that the files belong to the member that client is connected to. The ids in the files do not
// prove this: a cloned machine has the same ids, and so does a second cluster restored from the same snapshot.
//
// The check sends a request with a random number and looks for the number in the WAL. The request lists the alarms, as `etcdctl
// endpoint health` does. The number travels in the request's MemberID field, which etcd ignores. Every member of the cluster
// writes the request to its WAL. The check works wherever the files are readable: in containers, as an unprivileged user, and
// over any network.
func (m *Member) checkOwnsFiles(ctx context.Context, client *clientv3.Client, files datadir.Files) error {
	ctx, cancel := m.withTimeout(ctx)
	defer cancel()

	listed, err := pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return etcdclient.Explain(m.Endpoint, err)
	}
	if id := listed.GetHeader().GetMemberId(); id != m.ID { // a proxy reports member id 0
		return fmt.Errorf("requests to %s do not always reach the same member", m.Endpoint)
	}

	// The rest of this check sends a request, and looks for it in the member's WAL. A member without a leader would not
	// write the request there, so skip the rest. takeCopy then compares the copied db with the member's HashKV instead.
	if m.Status.Leader == 0 {
		return nil
	}

	var random [8]byte
	_, _ = rand.Read(random[:]) // rand.Read never fails

	// Set the highest bit, so that protobuf always encodes the number as a varint of ten bytes.
	number := binary.NativeEndian.Uint64(random[:]) | 1<<63
	_, err = pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET, MemberID: number})
	if err != nil {
		return etcdclient.Explain(m.Endpoint, err)
	}

	// Poll the WAL, because a follower can respond before it has written the committed entry.
	for pause := time.Millisecond; ; pause *= 4 {
		logged, err := files.Logged(protowire.AppendVarint(nil, number))
		if logged || err != nil {
			return err
		}

		if pause > time.Second/2 {
			return fail.As(errOtherMember,
				fmt.Errorf("cannot confirm that db file %s belongs to member %s: a test request to that member did not appear in the file's WAL. "+
					"Perhaps another member is writing these files", files.DB, m))
		}
		if err := timer.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}
