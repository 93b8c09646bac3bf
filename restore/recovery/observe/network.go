package observe

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const (
	// connectTimeout limits each phase of connecting. It allows for one lost packet, and for a handshake on an overloaded host.
	connectTimeout = 2 * time.Second

	// answerTimeout limits requests to a server that is up.
	answerTimeout = 10 * time.Second

	// maxAnswer is the maximum size of a response, such as a member list, in bytes.
	maxAnswer = 1 << 20

	// maxEmptyKeys is an upper bound for the number of keys in an empty cluster. It allows for a Node, a Lease and some
	// events for each of a few hundred kubelets.
	maxEmptyKeys = 5000
)

// get sends an HTTP GET request, and returns the state of the link and the response body.
func get(ctx context.Context, config etcdclient.Config, base, path string) (link recovery.Link, body []byte) {
	if _, err := config.TLS(); err != nil {
		return recovery.Link{State: recovery.Rejected, Err: err.Error()}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	answer, err := config.GetInPhases(ctx, base, path, connectTimeout)
	if err != nil {
		return recovery.Link{State: linkStateOf(err), Err: err.Error()}, nil
	}
	defer answer.Body.Close()

	body, _ = io.ReadAll(io.LimitReader(answer.Body, maxAnswer)) // a truncated body fails later, as invalid JSON
	cluster, _ := strconv.ParseUint(answer.Header.Get("X-Etcd-Cluster-ID"), 16, 64)
	return recovery.Link{State: recovery.Answers, Cluster: cluster}, body
}

// linkStateOf classifies the error of a request.
func linkStateOf(err error) recovery.LinkState {
	op := new(net.OpError)
	errors.As(err, &op)
	isAlert := op.Op == "remote error" // this is how crypto/tls reports an alert from the server

	switch {
	case errors.Is(err, unix.ECONNREFUSED), op.Net == "unix" && errors.Is(err, unix.ENOENT): // etcd removes its socket when it stops
		return recovery.Closed
	case op.Op == "dial":
		return recovery.Blocked
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return recovery.OtherCA
	case isAlert, errors.As(err, new(*tls.CertificateVerificationError)), errors.As(err, new(tls.RecordHeaderError)):
		return recovery.Rejected
	}
	return recovery.Listens
}

// probePeer connects to a peer URL with the credentials of this host's etcd. A member answers at its peer URL even
// without a quorum.
func probePeer(ctx context.Context, setup *etcdflags.Setup, url string) recovery.Link {
	value := func(name string) string { return setup.OnHost(setup.Value(name)) }
	config := etcdclient.Config{
		CACert: value("peer-trusted-ca-file"),
		Cert:   cmp.Or(value("peer-client-cert-file"), value("peer-cert-file")),
		Key:    cmp.Or(value("peer-client-key-file"), value("peer-key-file")),
	}

	// There is no peer certificate if this host has no etcd member, or if its member uses --peer-auto-tls, which does not
	// verify certificates. Use the client credentials instead.
	if config.Cert == "" {
		config = clientOf(setup, host.FindAPIServer())
		config.InsecureSkipVerify = setup.Path != "" || config.CACert == ""
	}

	link, body := get(ctx, config, url, "/members")

	// A host without an etcd member has no peer certificate, so the peer is expected to reject it. The rejection still shows
	// that the peer is listening.
	if setup.Path == "" && link.State == recovery.Rejected {
		link.State = recovery.Listens
	}

	var members []dbfile.Member
	_ = json.Unmarshal(body, &members) // on error, HasData stays false
	link.HasData = slices.ContainsFunc(members, func(m dbfile.Member) bool {
		return slices.Contains(m.PeerURLs, url) && len(m.ClientURLs) > 0
	})
	return link
}

// withQuorum calls fn if a voter with a quorum serves at the client URL. It returns an error only if TLS or the login
// fails, in which case the member's state is unknown.
func withQuorum(
	ctx context.Context, config etcdclient.Config, url string, fn func(context.Context, *clientv3.Client, *recovery.State),
) error {
	switch link, _ := get(ctx, config, url, "/version"); link.State {
	case recovery.Rejected, recovery.OtherCA:
		return errors.New(link.Err)
	case recovery.Closed, recovery.Blocked:
		return nil
	case recovery.Listens: // etcd is waiting for its first quorum, or speaks only gRPC at this URL
		if config.Answers(ctx, url) != nil {
			return nil //nolint:nilerr // a member that is not serving is not an error
		}
	case recovery.Answers:
	}

	config.DialTimeout = max(config.DialTimeout, answerTimeout) // a busy host needs seconds to hash a password
	client, err := config.Dial(url)
	if errors.Is(err, etcdclient.ErrLoginNeedsQuorum) || errors.Is(err, etcdclient.ErrLearnerLogin) {
		return nil
	}
	if err != nil {
		return err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), answerTimeout)
	defer cancel()

	s, err := readState(ctx, client)
	if isDenied(err) {
		return err
	}
	if s != nil && err == nil {
		fn(ctx, client, s)
	}
	return nil
}

func isDenied(err error) bool {
	err = rpctypes.Error(err)
	return errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrUserEmpty)
}

// readState returns the state of a voter that has a quorum, or nil.
func readState(ctx context.Context, client *clientv3.Client) (*recovery.State, error) {
	status, err := pb.NewMaintenanceClient(client.ActiveConnection()).Status(ctx, new(pb.StatusRequest))
	if err != nil || status.Leader == 0 || status.IsLearner {
		return nil, err
	}

	list, err := client.MemberList(ctx) // a linearizable request, which proves that there is a quorum
	if err != nil {
		return nil, err
	}

	s := &recovery.State{
		Cluster: status.Header.ClusterId, Member: status.Header.MemberId, Revision: status.Header.Revision, Size: status.DbSize,
	}
	s.Storage = status.StorageVersion
	for _, m := range list.Members {
		s.Members = append(s.Members, dbfile.Member{
			ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.IsLearner,
		})
	}

	keys, err := client.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithKeysOnly(), clientv3.WithLimit(maxEmptyKeys))

	// A denied request shows that the cluster has etcd users, so the cluster does not count as empty.
	if isDenied(err) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}

	hasOwn := keys.More || slices.ContainsFunc(keys.Kvs, func(kv *mvccpb.KeyValue) bool { return !isAutomatic(string(kv.Key)) })
	s.Revision = keys.Header.Revision
	s.Keys = keys.Count
	s.Empty = !hasOwn && keys.Header.Revision < recovery.RestoredRevision

	found, err := client.Get(ctx, dbfile.KubeSystem)
	if err != nil {
		return s, err
	}
	s.LacksSystem = len(found.Kvs) == 0
	if !s.LacksSystem {
		setInstallation(s, found.Kvs[0].Value)
	}
	return s, nil
}

// queryServers returns the state served at each client URL. The state is nil if the member is not serving.
func queryServers(ctx context.Context, client clients, urls []string) map[string]*recovery.State {
	return queryAll(urls, func(url string) (state *recovery.State) {
		// Ignore the error if the member rejects the client's credentials. The separate probe of the member's peer URL still
		// shows that the member is running.
		_ = client.withQuorum(ctx, url, func(_ context.Context, _ *clientv3.Client, s *recovery.State) { state = s })
		return state
	})
}

// queryAll calls ask for all URLs concurrently, and returns the results by URL.
func queryAll[T any](urls []string, ask func(url string) T) map[string]T {
	answers := make(map[string]T)
	var mu sync.Mutex
	var asking fail.Group

	for _, url := range urls {
		asking.Go(func() {
			answer := ask(url)

			mu.Lock()
			defer mu.Unlock()
			answers[url] = answer
		})
	}
	asking.Wait()
	return answers
}
