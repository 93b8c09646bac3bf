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

// checkFiles returns an error unless the member that answers to client writes the files. Their ids do not prove that: a clone
// of the machine has the same ones, as has a second cluster that was restored from the same snapshot.
//
// The proof is a request with a random number that the WAL then contains. Every member logs a request for the list of alarms,
// as `etcdctl endpoint health` sends it, and ignores the member id in it. So this works wherever the files can be read: in
// containers, as an unprivileged user, and with any network in between.
func (m *Member) checkFiles(ctx context.Context, client *clientv3.Client, files datadir.Files) error {
	ctx, cancel := m.short(ctx)
	defer cancel()
	listed, err := pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return etcdclient.Explain(m.Endpoint, err)
	}
	if id := listed.GetHeader().GetMemberId(); id != m.ID { // 0: a proxy, which lists itself
		return fmt.Errorf("requests to %s do not always reach the same member", m.Endpoint)
	}
	if m.Status.Leader == 0 { // it logs nothing; see takeCopy
		return nil
	}
	var random [8]byte
	_, _ = rand.Read(random[:])                             // never fails
	number := binary.NativeEndian.Uint64(random[:]) | 1<<63 // always encoded in ten bytes
	if _, err := pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET, MemberID: number}); err != nil {
		return etcdclient.Explain(m.Endpoint, err)
	}
	// A follower can answer before it has written to its WAL what the leader knows to be committed.
	for pause := time.Millisecond; ; pause *= 4 {
		logged, err := files.Logged(protowire.AppendVarint(nil, number))
		if logged || err != nil {
			return err
		}
		if pause > time.Second/2 {
			return fail.As(errForeign,
				fmt.Errorf("cannot confirm that db file %s belongs to member %s: a test request to that member did not appear "+
					"in the file's WAL. Perhaps another member is writing these files", files.DB, m))
		}
		if err := timer.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}
