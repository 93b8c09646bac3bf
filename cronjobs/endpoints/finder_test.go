package endpoints

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership"
)

var plain = etcdclient.Config{InsecureTransport: true, CommandTimeout: wait.Patience}

func newFinder(t *testing.T, urls ...string) *Finder {
	t.Helper()
	t.Setenv(stateVariable, t.TempDir()+":"+t.TempDir())
	return NewFinder(&config.Cluster{Name: "production", Endpoints: urls}, slog.New(slog.DiscardHandler))
}

func TestRecordCountsOnlyForItsClusterAndHost(t *testing.T) {
	f, urls := newFinder(t), []string{etcdtest.Start(t, func(*embed.Config) {})}
	id, err := f.clusterAt(t.Context(), plain, urls[0])
	expect.NoError(t, err)

	for name, c := range map[string]struct {
		saved record
		want  []string
	}{
		"unchanged":       {record{id, urls, "127.0.0.1"}, urls},
		"another cluster": {record{id + 1, urls, "127.0.0.1"}, nil},
		"without an id":   {record{0, urls, "127.0.0.1"}, nil},
		"a cloned disk":   {record{id, urls, "203.0.113.77"}, nil},
	} {
		expect.NoError(t, writeRecord(f.path(), c.saved))
		if got, _ := f.Others(t.Context(), plain); !slices.Equal(got, c.want) {
			t.Errorf("%s: found %q, want %q", name, got, c.want)
		}
	}

	expect.NoError(t, os.Remove(f.path()))
	expect.NoError(t, syscall.Mkfifo(f.path(), 0o600))
	if got := f.knownMembers(plain); got.URLs != nil {
		t.Errorf("a pipe gives %v", got)
	}
}

func TestRecordOfAnotherUser(t *testing.T) {
	need.Root(t, "test")
	f := newFinder(t)

	for _, c := range []struct {
		url    string
		etcd   etcdclient.Config
		isUsed bool
	}{
		{"https://m2:2379", etcdclient.Config{CACert: "ca.crt"}, true},
		{"http://m2:2379", etcdclient.Config{CACert: "ca.crt"}, false},
		{"https://m2:2379", etcdclient.Config{CACert: "ca.crt", InsecureSkipVerify: true}, false},
		{"https://m2:2379", etcdclient.Config{}, false},
	} {
		expect.NoError(t, writeRecord(f.path(), record{1, []string{c.url}, "127.0.0.1"}))
		expect.NoError(t, os.Chown(f.path(), os.Geteuid()+1, -1))
		if got := f.knownMembers(c.etcd); (got.URLs != nil) != c.isUsed {
			t.Errorf("%+v: recalled %v", c, got)
		}
	}

	expect.NoError(t, os.Chown(filepath.Dir(f.path()), os.Geteuid()+1, -1))
	if writeRecord(f.path(), record{}) == nil {
		t.Error("root has replaced the record of the service")
	}
}

func TestOtherAddressOfMemberIsNotStale(t *testing.T) {
	url, gone := etcdtest.Start(t, func(*embed.Config) {}), "unix://"+filepath.Join(t.TempDir(), "gone")
	f := newFinder(t, url, strings.Replace(url, "127.0.0.1", "localhost", 1), gone)
	id, err := f.clusterAt(t.Context(), plain, url)
	expect.NoError(t, err)
	o := &membership.Observation{ClusterID: id, HasQuorum: true, Members: []membership.Member{{Status: new(membership.Status)}}}
	if got := f.Stale(t.Context(), plain, o); !slices.Equal(got, []string{gone}) {
		t.Errorf("stale: %q", got)
	}
	o.Members = append(o.Members, membership.Member{})
	if got := f.Stale(t.Context(), plain, o); len(got) > 0 {
		t.Errorf("stale while a member is down: %q", got)
	}
}
