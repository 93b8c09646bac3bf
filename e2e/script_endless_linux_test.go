package e2e

import (
	"bytes"
	"io"
	"net"
	"net/http"

	"github.com/rogpeppe/go-internal/testscript"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
)

// cmdEndless serves a page that never ends. To etcd's clients, it is the error page of a load balancer. If an endpoint is
// given, they reach that etcd, but its snapshot never ends.
func cmdEndless(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 || len(args) > 2 {
		ts.Fatalf("usage: endless ADDRESS [ENDPOINT]")
	}

	l, err := net.Listen("tcp", args[0])
	ts.Check(err)
	if len(args) == 1 {
		server := &http.Server{Handler: http.HandlerFunc(endlessPage), Protocols: new(http.Protocols)}
		server.Protocols.SetHTTP1(true)
		server.Protocols.SetUnencryptedHTTP2(true)
		ts.Defer(func() { _ = server.Close() })
		go func() { _ = server.Serve(l) }()
		return
	}

	conn, err := grpc.NewClient(args[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	ts.Check(err)
	server := grpc.NewServer(grpc.ForceServerCodec(undecoded{}), grpc.UnknownServiceHandler(endlessSnapshot(conn)))
	ts.Defer(func() {
		server.Stop()
		_ = conn.Close()
	})
	go func() { _ = server.Serve(l) }()
}

func endlessPage(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	if r.Header.Get("Content-Type") == "application/grpc" {
		w.Header().Set("Content-Type", "text/html")
		w.WriteHeader(http.StatusBadGateway)
	}
	for block, err := bytes.Repeat([]byte("<a>\n"), 1<<14), error(nil); err == nil; {
		_, err = w.Write(block)
	}
}

func endlessSnapshot(etcd *grpc.ClientConn) grpc.StreamHandler {
	return func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		var request, reply []byte
		err := stream.RecvMsg(&request)
		if err != nil {
			return err
		}
		if method == pb.Maintenance_Snapshot_FullMethodName {
			reply, err = proto.Marshal(&pb.SnapshotResponse{RemainingBytes: 1 << 20, Blob: make([]byte, 32<<10)})
			for err == nil {
				err = stream.SendMsg(&reply)
			}
			return err
		}
		if err := etcd.Invoke(stream.Context(), method, &request, &reply, grpc.ForceCodec(undecoded{})); err != nil {
			return err
		}
		return stream.SendMsg(&reply)
	}
}

// undecoded is a codec that leaves messages as they are.
type undecoded struct{}

func (undecoded) Marshal(v any) ([]byte, error)      { return *v.(*[]byte), nil }
func (undecoded) Unmarshal(data []byte, v any) error { *v.(*[]byte) = bytes.Clone(data); return nil }
func (undecoded) Name() string                       { return "proto" }
