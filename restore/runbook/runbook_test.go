package runbook_test

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/runbook"
)

var update = flag.Bool("update", false, "write the runbooks in testdata")

func stacked() runbook.Cluster {
	c := runbook.Cluster{
		Name:    "prod",
		DataDir: "/var/lib/etcd",
		ID:      0xcdf818194e3a8c32,
		Written: time.Date(2026, 11, 20, 23, 52, 11, 0, time.UTC),
		Version: "v1.0.0",
		Etcd:    runbook.StaticPod(), Kubernetes: true, Stacked: true,
		Certificate: "/etc/kubernetes/pki/etcd/healthcheck-client.crt",
		APIServers:  []string{"cp1", "cp2", "cp3"},
		Connection:  []string{"ETCDCTL_ENDPOINTS=https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379"},
		Store:       []string{"ETCDHA_STORE=s3://backups/etcd", "ETCDHA_CLUSTER=prod", "ETCDHA_IDENTITY=/root/age key"},
		Backup: &runbook.Backup{
			ID:          "20261120T235211Z-r48213-9f3a",
			Lineage:     "cdf818194e3a8c32-5e1f",
			Revision:    48213,
			Rehearsed:   "20261119T235211Z-r41876-02be",
			RehearsedAt: time.Date(2026, 11, 20, 3, 0, 0, 0, time.UTC),
			Recipients:  []string{"SHA256:abc"}, Files: true,
		},
	}
	for _, name := range []string{"1", "2", "3"} {
		c.Members = append(c.Members, membership.Listed{
			Name: "cp" + name, PeerURLs: []string{"https://10.0.0." + name + ":2380"}, ClientURLs: []string{"https://10.0.0." + name + ":2379"},
		})
	}
	return c
}

// pair returns two members with several IPv6 addresses and ports of their own, a login, and backups in a directory.
func pair() runbook.Cluster {
	c := stacked()
	c.Etcd, c.DataDir, c.WALDir = runbook.Unit(), "/data/etcd", "/wal"
	c.Assumed = []string{"that systemd runs etcd"}
	c.Kubernetes, c.Stacked, c.APIServers = false, false, nil
	c.Connection = []string{"ETCDCTL_ENDPOINTS=http://[fd00::1]:2481,http://[fd00::2]:2481", "ETCDCTL_USER=root"}
	c.Store = []string{"ETCDHA_STORE=/var/backups/etcd", "ETCDHA_CLUSTER=prod"}
	c.Members = nil
	for _, n := range []string{"1", "2"} {
		c.Members = append(c.Members, membership.Listed{
			Name:       "m" + n,
			PeerURLs:   []string{"https://[fd00::" + n + "]:2482", "https://[fd01::" + n + "]:2482"},
			ClientURLs: []string{"http://[fd00::" + n + "]:2481"},
		})
	}
	return c
}

// The files are of a stacked control plane, of an etcd that systemd runs beside it, and of small clusters.
func TestRunbooksMatchGoldenFiles(t *testing.T) {
	external := stacked()
	external.Stacked, external.APIServers, external.Etcd = false, []string{"10.0.0.21", "10.0.0.22"}, runbook.Unit()
	external.Store = external.Store[:2]
	alone := stacked()
	alone.Members, alone.APIServers, alone.Kubernetes, alone.Backup = alone.Members[:1], nil, false, nil
	alone.Members[0].Name = "m_1 | `id`"

	for name, c := range map[string]runbook.Cluster{"stacked": stacked(), "external": external, "alone": alone, "pair": pair()} {
		var got bytes.Buffer
		if err := c.Write(&got); err != nil {
			t.Fatal(err)
		}

		file := filepath.Join("testdata", name+".md")
		if *update {
			if err := os.WriteFile(file, got.Bytes(), 0o644); err != nil {
				t.Fatal(err)
			}
		}

		want, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%s differs; go test ./restore/runbook -args -update writes\n%s", file, got.Bytes())
		}
	}
}

// With an etcd that systemd runs beside each kube-apiserver, as with Kubespray, kubeadm would write no manifest for etcd. In the
// end, each kube-apiserver uses all members, also the one beside the first.
func TestLostHostsWithoutKubeadm(t *testing.T) {
	c := stacked()
	c.Etcd = runbook.Unit()
	all := c.Disasters()
	i := slices.IndexFunc(all, func(d runbook.Disaster) bool { return strings.HasPrefix(d.Title, "All etcd hosts are lost") })
	d := all[i]
	typed := ""
	for _, step := range d.Steps {
		typed += strings.Join(step.Commands, "\n") + "\n"
	}
	expect.Omits(t, typed, "kubeadm")
	if want := "\netcdha apiserver rewire --from-members --topology external --yes\n"; !strings.HasSuffix(typed, want) {
		t.Errorf("the commands do not end with %q:\n%s", want, typed)
	}
	expect.Contains(t, d.When, "First install a manifest or unit")
}

// After a loss of all data, no live cluster chooses among the lineages that an earlier restore has left.
func TestInstallersRestoreOneLineageFromAllStores(t *testing.T) {
	for _, row := range installer.Table {
		c := stacked()
		c.Installer = row(t.TempDir(), "unit")
		if c.Installer.Recovery == nil {
			continue
		}
		var book strings.Builder
		if err := errors.Join(c.AddStores(runbook.Stores{Cluster: "prod", URLs: []string{"/a", "s3://b"}}), c.Write(&book)); err != nil {
			t.Fatal(err)
		}
		const from = ` --cluster="$LINEAGE" --store="$STORE1" --store="$STORE2"`
		for _, want := range []string{"export STORE2=s3://b", "LINEAGE=prod/" + c.Backup.Lineage, "--kubernetes" + from, "--apply" + from} {
			if !strings.Contains(book.String(), want) {
				t.Errorf("%s: %q is missing:\n%s", c.Installer.Name, want, &book)
			}
		}
	}
}

func TestASaveHasAllConfiguredRecipients(t *testing.T) {
	c, book := stacked(), new(strings.Builder)
	stores := runbook.Stores{Cluster: "prod", URLs: []string{"/a"}, Recipients: []string{"age1a", "age1b"}}
	stores.RecipientsFiles = []string{"keys"}
	t.Chdir("/")
	if err := errors.Join(c.AddStores(stores), c.Write(book)); err != nil {
		t.Fatal(err)
	}
	const want = "AT\" --encrypt-to=age1a --encrypt-to=age1b --recipients-file=/keys\n"
	if text := book.String(); !strings.Contains(text, want) || strings.Contains(text, "RECIPIENT") {
		t.Error(text)
	}
}

func TestASaveWithoutAConfigurationAsksForEachRecipient(t *testing.T) {
	c, book := stacked(), new(strings.Builder)
	c.Backup.Recipients = []string{"SHA256:abc", "SHA256:def"}
	if err := c.Write(book); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(book.String(), `RECIPIENT2=age1... &&
    etcdha recover --at "$AT" --encrypt-to="$RECIPIENT1" --encrypt-to="$RECIPIENT2"`) {
		t.Error(book)
	}
}

func TestARestoreOfK3sDeletesTheOldNodes(t *testing.T) {
	for _, row := range installer.Table {
		c, book := stacked(), new(strings.Builder)
		c.Installer = row(t.TempDir(), "unit")
		expect.NoError(t, c.Write(book))

		_, allLost, _ := strings.Cut(book.String(), "## All data are lost")
		isK3s := c.Installer.Name == "k3s" || c.Installer.Name == "RKE2"
		expect.Equal(t, c.Installer.Name, strings.Contains(allLost, "`kubectl delete node NAME`"), isK3s)
	}
}
