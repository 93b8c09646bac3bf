package etcdclient_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const rootPassword = "hunter2"

// With authentication, the error of a refused request names the user.
func TestPermissionErrors(t *testing.T) {
	endpoint := etcdtest.Start(t, nil)
	enableAuth(t, endpoint)

	as := func(user, password string) etcdclient.Config {
		return etcdclient.Config{User: user, Password: password, DialTimeout: 20 * time.Second}
	}
	get := func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Get(ctx, "key")
		return err
	}
	snapshot := func(ctx context.Context, c *clientv3.Client) error {
		stream, err := pb.NewMaintenanceClient(c.ActiveConnection()).Snapshot(ctx, &pb.SnapshotRequest{})
		if err != nil {
			return err
		}
		_, err = stream.Recv()
		return err
	}
	oldLogin := func(ctx context.Context, c *clientv3.Client) error {
		return get(metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, "expired.7"), c)
	}

	for _, c := range []struct {
		name         string
		config       etcdclient.Config
		do           func(context.Context, *clientv3.Client) error
		reason, hint string
	}{
		{"root may do all", as("root", rootPassword), snapshot, "", ""},
		{"wrong password", as("root", "guess"), get, "wrong user name or password", "check the user name and password"},
		{"no such user", as("nobody", "guess"), get, "wrong user name or password", "check the user name and password"},
		{"no user", etcdclient.Config{}, get, "etcd authentication is enabled, but no user was specified",
			"specify a user name and a password"},
		{"no right to read", as("reader", "reader"), get, "the etcd user does not have permission for this operation",
			"require the root role"},
		{"no right to a snapshot", as("reader", "reader"), snapshot, "the etcd user does not have permission for this operation",
			"require the root role"},
		{"a login of before", etcdclient.Config{}, oldLogin, "the login is no longer valid", "try again"},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			client, err := c.config.Dial(endpoint)
			if err == nil {
				defer client.Close()
				err = etcdclient.Explain(endpoint, c.do(ctx, client))
			}
			if reason, hint := reasonOf(err, endpoint), fail.Hint(err).Text; reason != c.reason || !strings.Contains(hint, c.hint) {
				t.Errorf("%v (hint: %s); want %s (hint: %s)", err, hint, c.reason, c.hint)
			}
		})
	}
}

// Without quorum, nobody can log in, and the error of a member without a leader says so.
func TestLoginWithoutQuorum(t *testing.T) {
	endpoint := etcdtest.Start(t, nil)
	enableAuth(t, endpoint)
	config := etcdclient.Config{User: "root", Password: rootPassword, DialTimeout: 20 * time.Second}
	client, err := config.Dial(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	if _, err := client.MemberAdd(t.Context(), []string{"http://" + refusing(t)}); err != nil { // one of two members has no quorum
		t.Fatal(err)
	}

	config.DialTimeout = time.Second // a login that was sent to the last leader gets no answer
	wait.Until(t, "a login fails for the lack of a quorum", func(context.Context) error {
		var second *clientv3.Client
		if second, err = config.Dial(endpoint); err == nil { // the member still regards itself as the leader
			_ = second.Close()
		}
		return wait.That(errors.Is(err, etcdclient.ErrLoginNeedsQuorum), "error %v", err)
	})

	if reason := reasonOf(err, endpoint); reason != "the member has no leader, and password logins do not work without quorum" {
		t.Errorf("the reason is %q", reason)
	}
	if hint := fail.Hint(err).Text; !strings.Contains(hint, "use a client certificate whose common name is a user with the root role") ||
		!strings.Contains(hint, "copy its data directory") {
		t.Errorf("the hint is %q", hint)
	}
}

// enableAuth creates the users root, who has all permissions, and reader, who has none.
func enableAuth(t *testing.T, endpoint string) {
	t.Helper()
	client, err := etcdclient.Config{}.Dial(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, step := range []func() error{
		func() error { _, err := client.UserAdd(t.Context(), "root", rootPassword); return err },
		func() error { _, err := client.UserGrantRole(t.Context(), "root", "root"); return err },
		func() error { _, err := client.UserAdd(t.Context(), "reader", "reader"); return err },
		func() error { _, err := client.AuthEnable(t.Context()); return err },
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
}

// Connecting sends the password, and its error must not contain it.
func TestPasswordIsNotInTheError(t *testing.T) {
	endpoint := "http://" + refusing(t)
	config := etcdclient.Config{User: "root", Password: rootPassword, DialTimeout: 20 * time.Second}
	client, err := config.Dial(endpoint)
	if client != nil || reasonOf(err, endpoint) != "connection refused" {
		t.Fatalf("dial: %v; want connection refused", err)
	}
	for e := err; e != nil; e = errors.Unwrap(e) {
		if strings.Contains(e.Error(), rootPassword) {
			t.Errorf("the error contains the password: %v", e)
		}
	}
}

// A login has a time limit even if the caller sets none.
func TestLoginTimeout(t *testing.T) {
	endpoint := "http://" + silent(t)
	client, err := etcdclient.Config{User: "root", Password: rootPassword}.Dial(endpoint)
	if client != nil || !strings.HasPrefix(reasonOf(err, endpoint), "no answer in time: the endpoint accepts connections") {
		t.Fatalf("dial: %v; want no answer in time", err)
	}
}

// The size of a reply is limited, so that a member cannot fill the memory.
func TestReplySizeLimit(t *testing.T) {
	endpoint := etcdtest.Start(t, nil)
	client, err := etcdclient.Config{MaxReply: 1000}.Dial(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := client.Put(t.Context(), "key", strings.Repeat("x", 1000)); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Get(t.Context(), "key"); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("get: %v", err)
	}
}

// An unknown error keeps etcd's own text, and every explained error still wraps its cause.
func TestExplainKeepsTheCause(t *testing.T) {
	if err := etcdclient.Explain("here", nil); err != nil {
		t.Errorf("nil is explained by %v", err)
	}

	noHost := &net.DNSError{Err: "no such host", Name: "etcd.invalid", IsNotFound: true}
	noSpace := status.Error(codes.ResourceExhausted, "etcdserver: mvcc: database space exceeded")
	for _, c := range []struct {
		cause   error
		message string
		hint    string
	}{
		{noSpace, "here: etcdserver: mvcc: database space exceeded", ""},
		{io.ErrUnexpectedEOF, "here: unexpected EOF", ""},
		{noHost, "here: no such host", "check the host name in the endpoint"},
		{context.Canceled, "here: context canceled", ""},
		{context.DeadlineExceeded, "here: no answer in time", "whether a firewall is dropping packets"},
	} {
		err := etcdclient.Explain("here", c.cause)
		expect.Equal(t, "message", err.Error(), c.message)
		expect.Equal(t, c.message+": has a hint", !fail.Hint(err).IsZero(), c.hint != "")
		expect.Contains(t, fail.Hint(err), c.hint)
		if !errors.Is(err, c.cause) {
			t.Errorf("%v has lost its cause %v", err, c.cause)
		}
	}

	if code := status.Code(etcdclient.Explain("here", noSpace)); code != codes.ResourceExhausted {
		t.Errorf("the code is now %v", code)
	}
}
