package guides

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

func TestRetentionGuide(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	const page = "docs/retention.md"

	s, c := newShell(t, page), e2etest.StartCluster(t, "37", 1)
	s.connect(c)

	server := s.startS3()
	server.MakeBucket(t, "backups")
	disk, bucket := t.TempDir(), server.URL("backups", "etcd").String()
	s.replace("/var/backups/etcd", disk)

	// The page shows only the lines that a reader changes. They end within the cluster, which gets its other keys here.
	shown, err := manual.Blocks(page, "Keep three backups on the disk and ninety in the bucket", "yaml")
	expect.NoError(t, err)
	etcd := c.Config()
	config := strings.NewReplacer(s.toReal...).Replace(shown[0]) +
		"  endpoints: [" + etcd.Endpoints[0] + "]\n" +
		"  tls: {caFile: " + etcd.CACert + ", certFile: " + etcd.Cert + ", keyFile: " + etcd.Key + "}\n" +
		"  encryption: {recipients: [none]}\n" +
		"  jobs: {snapshot: {schedule: '@hourly'}, prune: {schedule: '@daily'}}\n"
	e2etest.WriteFile(t, filepath.Join(s.dir, "config.yaml"), config)
	s.prepare(`export ETCDHA_CONFIG="$PWD/config.yaml"`)

	for i := range 5 {
		c.Put(t, "round", strconv.Itoa(i))
		s.prepare("etcdha snapshot save")
	}

	saved := e2etest.BackupIDs(t, disk)
	if len(saved) != 5 {
		t.Fatalf("the disk has %v, want five backups", saved)
	}

	const heldOnThePage = "20270103T124003Z-r11-b0f7"
	s.replace(heldOnThePage, saved[2])
	s.finish()
	s.prepare("etcdha snapshot prune --apply") // the bucket, by the rules of the configuration

	if got := e2etest.BackupIDs(t, disk); !slices.Equal(got, saved[2:]) {
		t.Errorf("the disk has %v, want the newest three of %v", got, saved)
	}
	if got := e2etest.BackupIDs(t, bucket); !slices.Equal(got, saved) {
		t.Errorf("the bucket has %v, want %v", got, saved)
	}
}

func TestThePreviewOfNewRulesIsThePlanOfTheConfiguration(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	const page, heading = "docs/retention.md", "Change how many backups the daemon keeps"

	n := newNode(t)
	n.save()
	keep, err := manual.Blocks(page, heading, "yaml")
	expect.NoError(t, err)

	preview := n.prepare(blocks(t, page, heading)[0])
	n.prepare("sed -i 's/^  keep: .*/  " + strings.TrimSpace(keep[0]) + "/' /etc/etcdha/config.yaml")

	expect.Contains(t, preview, "monthly")
	expect.Equal(t, "the plan of the configuration", n.prepare("etcdha snapshot prune"), preview)
}
