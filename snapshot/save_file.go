package snapshot

import (
	"context"
	"os"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Gone returns a Member for an etcd member that no longer runs. [Save] reads its snapshot from file. report must
// describe this snapshot.
func Gone(file string, cluster, member uint64, name string, report *dbfile.Report) *Member {
	return &Member{ID: member, Name: name, file: file, Status: &pb.StatusResponse{
		Header: &pb.ResponseHeader{ClusterId: cluster, MemberId: member, Revision: report.CurrentRevision()},
		DbSize: report.TotalSize, RaftTerm: report.RaftTerm, RaftIndex: report.RaftIndex,
	}}
}

// readFile fills the spool from the snapshot file that was passed to [Gone], and verifies the snapshot.
func (s *save) readFile(ctx context.Context) error {
	f, err := os.Open(s.Member.file)
	if err != nil {
		return err
	}
	defer f.Close()

	fi, err := f.Stat()
	if err != nil {
		return err
	}
	s.received = &streamSummary{size: fi.Size()}

	file := s.spool.hashingWriter(ctx, fi.Size())
	defer file.Stop()
	file.Tee = s.startChecksum()
	if err := dbcopy.Copy(ctx, file, f, 0, fi.Size(), nil); err != nil {
		return s.spool.explain(err)
	}

	s.received.digest, err = file.CheckedDigest()
	if err != nil {
		return err
	}
	_, _ = file.Tee.Write(s.received.digest[:]) // add the trailer to the checksum; this cannot fail

	return s.verify(ctx)
}
