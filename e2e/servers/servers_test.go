package servers

import (
	"crypto/rand"
	"flag"
	"net/url"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3"
	"github.com/etcdha/etcdha/storage/s3/s3test"
	"github.com/etcdha/etcdha/storage/storagetest"
)

func TestMain(m *testing.M) { e2etest.Main(m) }

var onCeph = flag.Bool("ceph", false, "test Ceph in place of the other servers")

// Each server has these buckets. The second one has versions and Object Lock.
const plain, locked = "plain", "locked"

// product is a server that docs/hosts.md lists as tested.
type product struct {
	name  string
	start func(testing.TB) *s3test.Server
	lacks map[string][]string // the features that storage check does not find, by bucket
	fails []string            // checks of the suite for stores

	// badMarkers is set for versitygw. It repeats the version at a marker, and refuses the marker of an upload.
	badMarkers bool
}

func products() []product {
	if *onCeph {
		return []product{{name: "Ceph", start: s3test.StartCeph, lacks: map[string][]string{
			plain: {"checksums", "multipart"}, locked: {"checksums", "multipart", "conditional put", "create race"},
		}}}
	}
	return []product{
		{name: "MinIO", start: startMinIO},
		{
			name: "SeaweedFS", start: startSeaweedFS,
			lacks: map[string][]string{plain: {"checksums", "multipart"}, locked: {"checksums", "multipart"}},
			fails: []string{"a key can replace an emptied directory"}, // No key of etcdha does that.
		},
		{name: "Traefik", start: startTraefik, badMarkers: true},
	}
}

func startMinIO(t testing.TB) *s3test.Server { return s3test.StartMinIO(t, need.Built(t, "minio")) }

func startSeaweedFS(t testing.TB) *s3test.Server {
	return s3test.StartSeaweedFS(t, need.Built(t, "weed"))
}

func startTraefik(t testing.TB) *s3test.Server {
	return s3test.StartBehindTraefik(t, need.Built(t, "versitygw"), need.Built(t, "traefik"))
}

// server is a product that runs.
type server struct {
	*s3test.Server
	product
}

func TestServers_long(t *testing.T) {
	t.Parallel()
	for _, p := range products() {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			s := server{p.start(t), p}
			s.MakeBucket(t, plain)
			s.MakeLockBucket(t, locked)
			t.Run("contract", s.contract)
			t.Run("pages of objects", s.pagesOfObjects)
			t.Run("pages of versions", s.pagesOfVersions)
			t.Run("pages of a log", s.pagesOfALog)
			t.Run("pages of uploads", s.pagesOfUploads)
			t.Run("story", s.story)
			t.Run("story with locks", s.storyWithLocks)
			if p.name == "MinIO" {
				t.Run("policies", s.policiesOnMinIO)
			}
		})
	}
}

func (s server) contract(t *testing.T) {
	storagetest.Run(t, func(t *testing.T) storage.Store { return open(t, s.URL(plain, rand.Text())) }, s.fails...)
}

func open(t *testing.T, u *url.URL) *s3.Store {
	t.Helper()
	store, err := s3.Opener{Now: time.Now, Random: rand.Reader}.Open(t.Context(), u, false)
	expect.NoError(t, err)
	return store.(*s3.Store)
}
