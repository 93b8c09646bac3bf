package initcmd

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// installed describes the directory of a node.
type installed struct {
	endpoint       string
	recovery, node key
	retired        string
}

func (i installed) create(t *testing.T) *setup {
	dir := t.TempDir()
	s := &setup{initOptions: &initOptions{config: filepath.Join(dir, "config.yaml")}, out: t.Output()}
	write(t, filepath.Join(dir, "node-key"), i.node.content)
	write(t, filepath.Join(dir, recoveryKey), i.recovery.content)
	write(t, filepath.Join(dir, retiredName), i.retired)
	write(t, s.config, fmt.Sprintf(`stores: {main: {url: /backups}}
clusters:
- name: shop
  endpoints: [%q]
  tls: {insecureTransport: true}
  stores: [main]
  encryption: {recipients: [%s, %s], recoveryRecipient: %[2]s, identityFiles: [node-key]}
  jobs: {snapshot: {schedule: "0 * * * *"}}
`, i.endpoint, i.recovery.recipient, i.node.recipient))
	return s
}

func (i installed) pack(t *testing.T) (*bundle, error) {
	s := i.create(t)
	f, err := option.ReadConfig(s.config)
	expect.NoError(t, err)
	return s.pack(t.Context(), f)
}

func TestANodeNeverLosesAKey(t *testing.T) {
	endpoint := etcdtest.Start(t, nil)
	var recovery, node, other key
	for _, k := range []*key{&recovery, &node, &other} {
		made, err := newKey("")
		expect.NoError(t, err)
		*k = made
	}
	send := func(from, to installed) ([]change, error) {
		in, err := from.pack(t)
		expect.NoError(t, err)
		equal(t, "sent files", slices.Sorted(maps.Keys(in.Files)), []string{"config.yaml", "node-key", retiredName})
		return to.create(t).planJoin(t.Context(), in)
	}
	first, replaced := installed{endpoint, recovery, node, ""}, installed{endpoint, other, node, recovery.recipient}

	changes, err := send(first, first)
	expect.NoError(t, err)
	equal(t, "changes", len(changes), 0)
	_, err = send(installed{endpoint, other, node, ""}, first)
	expect.Contains(t, err, "no longer open with the key of "+recovery.recipient)
	_, err = send(replaced, first)
	expect.NoError(t, err)
	_, err = send(first, replaced)
	expect.Contains(t, err, retiredName+" there lists it")

	changes, err = send(installed{endpoint, recovery, other, ""}, first)
	expect.NoError(t, err)
	expect.Contains(t, string(changes[0].new), privateKeys.FindString(node.content), privateKeys.FindString(other.content))
	equal(t, "last file", filepath.Base(changes[1].name), "config.yaml")

	in, err := first.pack(t)
	expect.NoError(t, err)
	in.Clusters["shop"] = sentCluster{ID: 1, Stores: []string{"/backups"}}
	_, err = first.create(t).planJoin(t.Context(), in)
	expect.Contains(t, err, "is for another cluster")

	first.node.content += recovery.content
	_, err = first.pack(t)
	expect.Contains(t, err, "has the recovery key")
}
