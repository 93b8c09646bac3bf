package restore_test

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore"
)

func TestInvalidCluster(t *testing.T) {
	change := func(f func(*restore.Options)) func(*restore.Options) { return f }
	tests := []struct {
		name       string
		change     func(*restore.Options)
		text, hint string
	}{
		{"no name", change(func(o *restore.Options) { o.Name = "" }), "--name", ""},
		{"a name that is not among the members", change(func(o *restore.Options) { o.Name = "m4" }),
			`couldn't find local name "m4"`, "must match an entry in --initial-cluster"},
		{"no members", change(func(o *restore.Options) { o.InitialCluster = "" }), `couldn't find local name "m1"`, "--initial-cluster"},
		{"a member without a URL", change(func(o *restore.Options) { o.InitialCluster = "m1" }), "--initial-cluster: ", ""},
		{"a member with an empty URL", change(func(o *restore.Options) { o.InitialCluster = "m1=" }), "--initial-cluster: ", ""},
		{"a URL without a port", change(func(o *restore.Options) { o.InitialCluster = "m1=https://10.0.0.1" }), `"host:port"`, ""},
		{"a URL with a path", change(func(o *restore.Options) { o.InitialCluster = "m1=https://10.0.0.1:2380/x" }),
			"must not contain a path", ""},
		{"a URL without a scheme", change(func(o *restore.Options) { o.InitialCluster = "m1=10.0.0.1:2380" }), "--initial-cluster: ", ""},
		{"another scheme", change(func(o *restore.Options) { o.InitialCluster = "m1=ftp://10.0.0.1:2380" }), "URL scheme must be", ""},
		{"a URL of two members", change(func(o *restore.Options) { o.InitialCluster = oneMember + ",m2=https://10.0.0.1:2380" }),
			"duplicate", ""},
		{"a member that advertises another URL", change(func(o *restore.Options) { o.PeerURLs = []string{"https://10.0.0.9:2380"} }),
			"--initial-advertise-peer-urls", "must match an entry in --initial-cluster"},
		{"a member that advertises a URL too many", change(func(o *restore.Options) { o.PeerURLs = append(o.PeerURLs, "https://10.0.0.9:2380") }),
			"--initial-advertise-peer-urls", "must match an entry in --initial-cluster"},
		{"a member that advertises nothing", change(func(o *restore.Options) { o.PeerURLs = nil }),
			"--initial-advertise-peer-urls: no valid URLs", ""},
		{"a member that advertises no URL", change(func(o *restore.Options) { o.PeerURLs = []string{"10.0.0.1"} }),
			"--initial-advertise-peer-urls: ", ""},
		{"a bump that is not marked", change(func(o *restore.Options) { o.BumpRevision = 1000 }),
			"--mark-compacted contradicts --bump-revision", "omit --mark-compacted"},
		{"a bump beyond all revisions", change(func(o *restore.Options) { raise(o, math.MaxInt64-6) }),
			"is too large", "omit --bump-revision"},
		{"a mark without a bump", change(func(o *restore.Options) { o.MarkCompacted = true }),
			"--mark-compacted contradicts --bump-revision", "omit --mark-compacted"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			root := t.TempDir()
			o := options(filepath.Join(root, "data"), oneMember)
			test.change(&o)
			_, err := restore.Restore(t.Context(), input(newSnapshot(t)), o)
			expect.ErrorIs(t, err, fail.ErrUsage)
			expect.Contains(t, err, test.text)
			expect.Contains(t, fail.Hint(err), test.hint)
			if left := names(root); len(left) != 1 {
				t.Errorf("left are %q", left)
			}
		})
	}
}

// Members with the same token belong to the same cluster, and others do not.
func TestTokenSelectsCluster(t *testing.T) {
	snap := newSnapshot(t)
	at := func(token, name, url string) *restore.Result {
		o := options(filepath.Join(t.TempDir(), "data"), threeMembers)
		o.Token, o.Name, o.PeerURLs = token, name, []string{url}
		return mustRestore(t, snap, o)
	}
	first, second := at("a", "m1", "https://10.0.0.1:2380"), at("a", "m2", "https://10.0.0.2:2380")
	if first.ClusterID != second.ClusterID || first.MemberID == second.MemberID {
		t.Errorf("%+v and %+v", first, second)
	}
	if other := at("b", "m1", "https://10.0.0.1:2380"); other.ClusterID == first.ClusterID || other.MemberID == first.MemberID {
		t.Errorf("%+v and, with another token, %+v", first, other)
	}
}

// The same command on each host creates one cluster without a given token. Another content, other members or
// another --restore-id create another cluster.
func TestTheSameRestoreOnEachHostMakesOneCluster(t *testing.T) {
	snap := newSnapshot(t)
	result := func(snap []byte, name string, change func(*restore.Options)) *restore.Result {
		o := options(filepath.Join(t.TempDir(), "data"), threeMembers)
		o.Token, o.Name, o.PeerURLs = "", name, []string{"https://10.0.0." + name[1:] + ":2380"}
		if change != nil {
			change(&o)
		}
		return mustRestore(t, snap, o)
	}

	first := result(snap, "m1", nil)
	for name, other := range map[string]*restore.Result{
		"the next host": result(snap, "m2", nil),
		"the members in other order": result(snap, "m3", func(o *restore.Options) {
			o.InitialCluster = "m3=https://10.0.0.3:2380," + threeMembers[:len(threeMembers)-25]
		}),
		"a copy without its digest":   result(dbtest.Unseal(snap), "m2", func(o *restore.Options) { o.SkipHashCheck = true }),
		"a second time on this host":  result(snap, "m1", nil),
		"the token of the first host": result(snap, "m2", func(o *restore.Options) { o.Token = first.Token }),
	} {
		if other.Token != first.Token || other.ClusterID != first.ClusterID {
			t.Errorf("%s: cluster %x with token %s, the first is %x with %s", name, other.ClusterID, other.Token, first.ClusterID, first.Token)
		}
	}

	seen := map[string]string{first.Token: "the first"}
	for name, other := range map[string]*restore.Result{
		"another snapshot": result(newSnapshotOf(t, "other"), "m1", nil),
		"a bump":           result(snap, "m1", func(o *restore.Options) { raise(o, 1000) }),
		"another bump":     result(snap, "m1", func(o *restore.Options) { raise(o, 1001) }),
		"a member less":    result(snap, "m1", func(o *restore.Options) { o.InitialCluster = oneMember }),
		"another member":   result(snap, "m1", func(o *restore.Options) { o.InitialCluster = strings.Replace(threeMembers, "m3", "m4", 1) }),
		"another peer URL": result(snap, "m1", func(o *restore.Options) {
			o.InitialCluster = strings.Replace(threeMembers, "0.3:", "0.4:", 1)
		}),
		"a restore id":       result(snap, "m1", func(o *restore.Options) { o.RestoreID = "2026-11-20, second try" }),
		"another restore id": result(snap, "m1", func(o *restore.Options) { o.RestoreID = "2026-11-20, third try" }),
	} {
		if before, ok := seen[other.Token]; ok {
			t.Errorf("%s has the token of %s", name, before)
		}
		seen[other.Token] = name
	}
}

func TestTokens(t *testing.T) {
	random := bytes.NewReader([]byte("0123456789abcdef"))
	first, second := must.Get(restore.NewToken(random)), must.Get(restore.NewToken(random))
	if first != "etcdha-3031323334353637" || second != "etcdha-3839616263646566" {
		t.Errorf("got the tokens %s and %s", first, second)
	}
	if _, err := restore.NewToken(random); err == nil {
		t.Error("a token without random bytes")
	}
}

func TestTheFlagsToStartWith(t *testing.T) {
	o := options("/var/lib/etcd", "m2=https://10.0.0.2:2380,m1=https://10.0.0.1:2380,m1=https://192.168.0.1:2380")
	o.WALDir = "/disk/wal"
	got, err := restore.StartFlags(o)
	member := func(name, urls string) []string {
		return []string{"--name=" + name, "--data-dir=/var/lib/etcd", "--initial-cluster=" + o.InitialCluster,
			"--initial-cluster-token=fresh", "--initial-cluster-state=existing", "--initial-advertise-peer-urls=" + urls,
			"--listen-peer-urls=" + urls, "--wal-dir=/disk/wal"}
	}
	want := [][]string{member("m1", "https://10.0.0.1:2380,https://192.168.0.1:2380"), member("m2", "https://10.0.0.2:2380")}
	if err != nil {
		t.Errorf("%q, want %q, error %v", got, want, err)
	} else if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("flags (-want +got):\n%s", diff)
	}
}

// etcd listens at addresses, not at names. It advertises the name.
func TestListenAddresses(t *testing.T) {
	o := options("/data", "m1=https://etcd-1.example:2380,m2=https://localhost:2381,m3=https://[fd00::3]:2380")
	flags, err := restore.StartFlags(o)
	if err != nil || len(flags) != 3 {
		t.Fatalf("%q, error %v", flags, err)
	}
	for i, want := range []string{"https://0.0.0.0:2380", "https://localhost:2381", "https://[fd00::3]:2380"} {
		if got := flags[i][6]; got != "--listen-peer-urls="+want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	if got := flags[0][5]; got != "--initial-advertise-peer-urls=https://etcd-1.example:2380" {
		t.Errorf("%s", got)
	}
}

// On one host, each member has a directory with its name, unless one is given.
func TestDefaultDataDir(t *testing.T) {
	o := options("", threeMembers)
	flags, err := restore.StartFlags(o)
	if err != nil || len(flags) != 3 {
		t.Fatalf("%q, error %v", flags, err)
	}

	here := must.Get(os.Getwd())
	for i, name := range []string{"m1.etcd", "m2.etcd", "m3.etcd"} { // absolute, for unit files
		want := "--data-dir=" + filepath.Join(here, name)
		if flags[i][1] != want || strings.Contains(strings.Join(flags[i], " "), "--wal-dir") {
			t.Errorf("%q, want %s", flags[i], want)
		}
	}

	o.DataDir = "m1.etcd" // the default, given as an option
	if spelled, err := restore.StartFlags(o); err != nil {
		t.Errorf("%q, want %q, error %v", spelled, flags, err)
	} else if diff := cmp.Diff(flags, spelled); diff != "" {
		t.Errorf("flags (-want +got):\n%s", diff)
	}

	o.DataDir = ""
	t.Chdir(t.TempDir())
	mustRestore(t, newSnapshot(t), o)
	if got := names("."); len(got) < 3 || got[1] != "m1.etcd" {
		t.Errorf("restored into %q", got)
	}
}

// Paths do not follow a member whose name is a common word, but its default directory does.
func TestDefaultDataDirOfAMemberNamedEtcd(t *testing.T) {
	o := options("etcd.etcd", "etcd=https://10.0.0.1:2380,m2=https://10.0.0.2:2380")
	o.Name = "etcd"

	flags, err := restore.StartFlags(o)

	expect.NoError(t, err)
	expect.Equal(t, "flag of m2", flags[1][1], "--data-dir="+must.Get(filepath.Abs("m2.etcd")))
}
