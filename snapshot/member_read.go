package snapshot

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// The member and etcdha both hold the whole response to a read in memory, so its size is limited.
const (
	// maxReadValues is the number of values that one range may have. It equals a page of kubectl get.
	maxReadValues = 500

	maxReadBytes = 16 << 20
)

// Read returns an excerpt with the given ranges for each of the revisions. Revision 0 means the newest revision.
//
// It sends one request, and fails if the ranges hold more than a few hundred values or 16 MiB.
func (m *Member) Read(ctx context.Context, ranges []dbfile.Range, revisions ...int64) ([]*dbfile.Excerpt, error) {
	request := new(pb.TxnRequest)
	for _, revision := range revisions {
		for _, r := range ranges {
			request.Success = append(request.Success, rangeRequest(r, revision))
		}
	}

	ctx, cancel := m.withTimeout(ctx)
	defer cancel()
	resp, err := pb.NewKVClient(m.client.ActiveConnection()).Txn(ctx, request, grpc.MaxCallRecvMsgSize(maxReadBytes))
	if err != nil {
		return nil, etcdclient.Explain(m.Endpoint, err)
	}
	if len(resp.Responses) != len(request.Success) {
		return nil, fmt.Errorf("%s returned %d of %d ranges", m, len(resp.Responses), len(request.Success))
	}

	var excerpts []*dbfile.Excerpt
	for i, revision := range revisions {
		responses := resp.Responses[i*len(ranges):][:len(ranges)]
		if slices.ContainsFunc(responses, func(r *pb.ResponseOp) bool { return r.GetResponseRange().GetMore() }) {
			return nil, fmt.Errorf("%s has more than %d keys in the range", m, maxReadValues)
		}

		if revision == 0 {
			revision = resp.GetHeader().GetRevision()
		}
		excerpts = append(excerpts, dbfile.NewExcerpt(revision, recordsOf(responses)))
	}
	return excerpts, nil
}

func rangeRequest(r dbfile.Range, revision int64) *pb.RequestOp {
	request := &pb.RangeRequest{Key: []byte(r.Key), Revision: revision, KeysOnly: r.KeysOnly}
	if r.IsPrefix {
		request.RangeEnd = []byte(clientv3.GetPrefixRangeEnd(r.Key))
	}
	if !r.KeysOnly {
		request.Limit = maxReadValues
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: request}}
}

func recordsOf(responses []*pb.ResponseOp) (records []dbfile.Record) {
	for _, resp := range responses {
		for _, kv := range resp.GetResponseRange().GetKvs() {
			records = append(records, dbfile.Record{
				Main: kv.ModRevision, Key: kv.Key, Value: kv.Value,
				CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease,
			})
		}
	}
	return records
}
