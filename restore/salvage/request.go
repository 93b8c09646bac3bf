package salvage

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// request returns the client request in an entry. The request is empty for raft's own entries and for entries of etcd's v2 store.
func (e entry) request() (*etcdserverpb.InternalRaftRequest, error) {
	request := new(etcdserverpb.InternalRaftRequest)
	loaded, err := e.load()
	if err != nil || loaded.GetType() != raftpb.EntryNormal || isV2Request(loaded.Data) {
		return request, err
	}

	if err := proto.Unmarshal(loaded.Data, request); err != nil {
		return nil, fmt.Errorf("read entry %d: %w", e.Index, err)
	}
	return request, nil
}

// forEachRequest calls fn for the request of each entry.
func (s entries) forEachRequest(ctx context.Context, fn func(entry, *etcdserverpb.InternalRaftRequest)) error {
	for _, e := range s {
		request, err := e.request()
		if err := cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
		fn(e, request)
	}
	return nil
}

// A write is a put or a deletion in a logged request. The log does not record whether the write succeeded.
type write struct {
	key, end []byte                   // end is set only for the deletion of a range
	put      *etcdserverpb.PutRequest // nil for a deletion

	// expects is the write's condition: the modification revision that the key must have, or 0 if the key must not
	// exist. Kubernetes uses this kind of condition. The constants below represent all other cases.
	expects int64
}

// Special values of write.expects.
const (
	unconditional  = -1
	otherCondition = -2
)

func writesOf(r *etcdserverpb.InternalRaftRequest) []write {
	return appendWrites(nil, r.Put, r.DeleteRange, r.Txn)
}

func appendWrites(
	all []write, put *etcdserverpb.PutRequest, deletion *etcdserverpb.DeleteRangeRequest, txn *etcdserverpb.TxnRequest,
) []write {
	if put != nil {
		all = append(all, write{key: put.Key, put: put, expects: unconditional})
	}
	if deletion != nil {
		all = append(all, write{key: deletion.Key, end: deletion.RangeEnd, expects: unconditional})
	}

	ops := slices.Concat(txn.GetSuccess(), txn.GetFailure())
	for i, op := range ops {
		for _, w := range appendWrites(nil, op.GetRequestPut(), op.GetRequestDeleteRange(), op.GetRequestTxn()) {
			w.expects = otherCondition
			if i < len(txn.Success) && !slices.ContainsFunc(txn.Success, canFail(op)) {
				w.expects = expectation(txn.Compare, w.key)
			}
			all = append(all, w)
		}
	}
	return all
}

// canFail returns a predicate for the operations of a transaction. The predicate reports whether an operation could make the
// whole transaction fail.
//
// The caller wants to know whether one operation of that transaction, targetOp, took effect. If the predicate is true for
// any operation, looking at targetOp alone cannot answer this.
func canFail(targetOp *etcdserverpb.RequestOp) func(*etcdserverpb.RequestOp) bool {
	return func(op *etcdserverpb.RequestOp) bool {
		put := op.GetRequestPut()
		needsOthers := put.GetLease() != 0 || isPartial(put) || op.GetRequestRange().GetRevision() != 0
		return op.GetRequestTxn() != nil || op != targetOp && needsOthers
	}
}

func expectation(compares []*etcdserverpb.Compare, key []byte) int64 {
	if len(compares) == 0 {
		return unconditional
	}

	c := compares[0]
	onlyOwnKey := len(compares) == 1 && bytes.Equal(c.GetKey(), key) && len(c.GetRangeEnd()) == 0
	expectsRevision := c.GetTarget() == etcdserverpb.Compare_MOD && c.GetResult() == etcdserverpb.Compare_EQUAL
	if onlyOwnKey && expectsRevision && c.GetModRevision() >= 0 {
		return c.GetModRevision()
	}
	return otherCondition
}

// isPartial reports whether a put keeps the key's existing value or lease.
func isPartial(put *etcdserverpb.PutRequest) bool {
	return put.GetIgnoreValue() || put.GetIgnoreLease()
}

// deletes reports whether a key is in the range of a deletion.
func (w write) deletes(key string) bool { return inRange(key, string(w.key), string(w.end)) }

// inRange reports whether key is in the range [first, end). As in etcd's API, an end of "\x00" means no upper bound.
func inRange(key, first, end string) bool { return key >= first && (key < end || end == "\x00") }

// changesRules reports whether a request changes users, roles or alarms, which determine whether etcd refuses later requests.
func changesRules(r *etcdserverpb.InternalRaftRequest) bool {
	switch {
	case r.Alarm.GetAction() != etcdserverpb.AlarmRequest_GET,
		r.AuthEnable != nil, r.AuthDisable != nil,
		r.AuthUserAdd != nil, r.AuthUserDelete != nil, r.AuthUserChangePassword != nil,
		r.AuthUserGrantRole != nil, r.AuthUserRevokeRole != nil,
		r.AuthRoleAdd != nil, r.AuthRoleDelete != nil,
		r.AuthRoleGrantPermission != nil, r.AuthRoleRevokePermission != nil:
		return true
	}
	return false
}

var digestSeed = maphash.MakeSeed()

// putDigest hashes the fields that a put request and its db record have in common.
func putDigest(key, value []byte, lease int64) uint64 {
	return maphash.Comparable(digestSeed, [...]uint64{maphash.Bytes(digestSeed, key), maphash.Bytes(digestSeed, value), uint64(lease)})
}

// isV2Request reports whether an encoded request is for etcd's v2 store. Before etcd 3.6, members also keep their own
// attributes in that store.
//
// A v2 request is recognized by protobuf field number 2, which no other request has. In a plain v2 request, that field holds
// the method. In an InternalRaftRequest, it holds the wrapped v2 request.
func isV2Request(data []byte) bool {
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return false
		}
		if number == 2 {
			return true
		}

		value := protowire.ConsumeFieldValue(number, kind, data[n:])
		if value < 0 {
			return false
		}
		data = data[n+value:]
	}
	return false
}
