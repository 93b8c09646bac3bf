package apiserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// NewDialer returns a dialer that connects to etcd with the certificate, private key and CA of the apiserver configured
// in f. These files are read again for each request. timeout limits each request.
func NewDialer(f *etcdservers.File, timeout time.Duration) Dialer {
	prefix, _ := f.Value("--etcd-prefix")
	return &dialer{file: f, timeout: timeout, prefix: keyPrefix(prefix)}
}

type dialer struct {
	file    *etcdservers.File
	timeout time.Duration
	prefix  string // prefix of the apiserver's keys in etcd
}

// Ask implements [Dialer].
func (d *dialer) Ask(ctx context.Context, server string) (Server, error) {
	config, err := d.config()
	if err != nil {
		return Server{}, fmt.Errorf("%s: %w", server, err)
	}

	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()

	client, err := config.DialWithin(ctx, server)
	if err != nil {
		return Server{}, withoutKind(err)
	}
	defer client.Close()

	answer, err := d.ask(ctx, client)
	return answer, withoutKind(config.Diagnose(ctx, server, err))
}

func (d *dialer) ask(ctx context.Context, client *clientv3.Client) (Server, error) {
	conn := client.ActiveConnection()
	status, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return Server{}, err
	}

	answer := Server{
		ClusterID: status.Header.GetClusterId(), MemberID: status.Header.GetMemberId(),
		Learner: status.IsLearner, Leader: status.Leader != 0, Revision: status.Header.GetRevision(),
	}
	if answer.Learner || !answer.Leader {
		// Skip the test read below. It would fail on such a server, and its error would say less than the status does.
		return answer, nil
	}

	// Read the same key as the apiserver's own health check.
	read, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(d.prefix + "health"), CountOnly: true})
	if err == nil {
		answer.Revision = read.Header.GetRevision()
		answer.IsEmpty = d.isEmpty(ctx, client)
	}
	return answer, err
}

// isEmpty reports whether etcd is known to store no Kubernetes keys. It counts the namespaces first, because that is
// cheaper than counting all keys.
func (d *dialer) isEmpty(ctx context.Context, client *clientv3.Client) bool {
	for _, prefix := range []string{d.prefix + "namespaces/", d.prefix} {
		if found, err := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly()); err != nil || found.Count > 0 {
			return false
		}
	}
	return true
}

// config returns the connection settings of the apiserver.
func (d *dialer) config() (etcdclient.Config, error) {
	ca, cert, key := Certificates(d.file)
	for _, file := range []struct{ flag, name string }{{"--etcd-cafile", ca}, {"--etcd-certfile", cert}, {"--etcd-keyfile", key}} {
		if file.name == "" {
			continue
		}
		if _, err := os.Stat(file.name); err != nil {
			return etcdclient.Config{}, fmt.Errorf("cannot read the file named in the apiserver's %s flag: %w", file.flag, err)
		}
	}

	if (cert == "") != (key == "") {
		return etcdclient.Config{}, errors.New("the apiserver has only one of --etcd-certfile and --etcd-keyfile, but needs both")
	}

	return etcdclient.Config{CACert: ca, Cert: cert, Key: key, DialTimeout: d.timeout, CommandTimeout: d.timeout}, nil
}

// withoutKind returns an error with the same text and hint as err, but that no longer matches a category such as
// [fail.ErrUsage]. It is used for mistakes in the apiserver's configuration file, where a usage error would wrongly point
// the user to etcdha's command line.
func withoutKind(err error) error {
	if err == nil {
		return nil
	}

	stripped := errors.New(err.Error())
	if hint := fail.Hint(err); !hint.IsZero() {
		return fail.WithHint(stripped, "%s", hint)
	}
	return stripped
}

// identityQueries is how many times in a row a server must report the same member ID. A single query is not enough,
// because a load balancer or a DNS name with several addresses may lead to different members.
const identityQueries = 3

// Answers returns the member IDs of the current servers whose URLs match no member, such as DNS aliases. It asks each
// such server for its ID; see [Wish]. A server is omitted if it does not respond, reports varying IDs, or belongs to
// another cluster.
func Answers(ctx context.Context, dialer Dialer, w Wish, clusterID uint64) map[string]uint64 {
	w.Answers = nil
	t := target{Wish: w}
	answers := make(map[string]uint64)

	var mu sync.Mutex
	var all sync.WaitGroup
	for _, server := range w.Current {
		if t.knownMember(server) != nil {
			continue
		}

		all.Go(func() {
			if id, ok := queryMemberID(ctx, dialer, server, clusterID); ok {
				mu.Lock()
				defer mu.Unlock()
				answers[server] = id
			}
		})
	}
	all.Wait()

	return answers
}

// queryMemberID asks a server for its member ID. It returns false if the server fails to respond, belongs to another
// cluster, or reports varying IDs.
func queryMemberID(ctx context.Context, dialer Dialer, server string, clusterID uint64) (uint64, bool) {
	var id uint64
	for i := range identityQueries {
		answer, err := dialer.Ask(ctx, server)
		if err != nil || answer.ClusterID != clusterID {
			return 0, false
		}
		if i > 0 && answer.MemberID != id {
			return 0, false
		}
		id = answer.MemberID
	}
	return id, true
}
