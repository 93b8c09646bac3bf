package hostservice

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// installed describes the directory of a node.
type installed struct {
	endpoint       string
	recovery, node key
	retired        string
}

func (i installed) create(t *testing.T) *Installer {
	dir := t.TempDir()
	s := newInstaller(t, filepath.Join(dir, "config.yaml"))
	write(t, filepath.Join(dir, "node-key"), i.node.content)
	write(t, filepath.Join(dir, "etcdha-recovery-key.txt"), i.recovery.content)
	write(t, filepath.Join(dir, retiredName), i.retired)
	write(t, s.Config, fmt.Sprintf(`stores: {main: {url: /backups}}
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

func (i installed) pack(t *testing.T) (*Bundle, error) {
	s := i.create(t)
	f, err := s.Settings.Read(s.Config)
	expect.NoError(t, err)
	return s.Pack(t.Context(), f)
}

func TestANodeNeverLosesAKey(t *testing.T) {
	const endpoint = "http://etcd.invalid:2379"
	var recovery, node, other key
	for _, k := range []*key{&recovery, &node, &other} {
		made, err := newKey()
		expect.NoError(t, err)
		*k = made
	}
	send := func(from, to installed) ([]change, error) {
		receiver := to.create(t) // its files are the older ones
		in, err := from.pack(t)
		expect.NoError(t, err)
		expect.Equal(t, "sent files", slices.Sorted(maps.Keys(in.Files)), []string{"config.yaml", "node-key", retiredName})
		return receiver.planJoin(t.Context(), in)
	}
	first, replaced := installed{endpoint, recovery, node, ""}, installed{endpoint, other, node, "\ufeff" + recovery.recipient}

	changes, err := send(first, first)
	expect.NoError(t, err)
	expect.Equal(t, "changes", len(changes), 0)
	_, err = send(installed{endpoint, other, node, ""}, first)
	expect.Contains(t, err, "no longer be encrypted to "+recovery.recipient)
	_, err = send(replaced, first)
	expect.NoError(t, err)
	_, err = send(first, replaced)
	expect.Contains(t, err, retiredName+" on the remote host lists that key as no longer in use")

	changes, err = send(installed{endpoint, recovery, other, ""}, first)
	expect.NoError(t, err)
	expect.Contains(t, string(changes[1].new), privateKeys.FindString(node.content), privateKeys.FindString(other.content))

	in, err := first.pack(t)
	expect.NoError(t, err)
	in.Clusters["shop"] = sentCluster{ID: 1, Stores: []string{"/backups"}}
	_, err = first.create(t).planJoin(t.Context(), in)
	expect.Contains(t, err, "is for another cluster")

	first.node.content += recovery.content
	_, err = first.pack(t)
	expect.Contains(t, err, "contains the recovery key")
}

func TestANewRecoveryKeyIsInPlaceBeforeNewSecrets(t *testing.T) {
	const endpoint = "http://etcd.invalid:2379"
	var recovery, node, nextRecovery, nextNode key
	for _, k := range []*key{&recovery, &node, &nextRecovery, &nextNode} {
		made, err := newKey()
		expect.NoError(t, err)
		*k = made
	}

	receiver := installed{endpoint, recovery, node, ""}.create(t)
	expect.NoError(t, os.Remove(filepath.Join(filepath.Dir(receiver.Config), retiredName)))
	in, err := installed{endpoint, nextRecovery, nextNode, recovery.recipient}.pack(t)
	expect.NoError(t, err)

	changes, err := receiver.planJoin(t.Context(), in)
	expect.NoError(t, err)

	var order []string
	for _, c := range changes {
		order = append(order, filepath.Base(c.name))
	}
	expect.Equal(t, "the order of the files", order, []string{retiredName, "config.yaml", "node-key"})
}

// onlyProgram makes a script the only program in PATH.
func onlyProgram(t *testing.T, name, script string) {
	dir := t.TempDir()
	expect.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o700))
	t.Setenv("PATH", dir)
}

func TestAFailedRestartIsUndone(t *testing.T) {
	for status, want := range map[string]string{"0": "restart ", "1": "stop disable "} {
		t.Chdir(t.TempDir())
		onlyProgram(t, "systemctl", `case $1 in is-*) exit `+status+`;; esac; printf '%s ' $1 >>calls; test $1 != restart -o ! -e added`)
		write(t, "added", "new")
		write(t, "changed", "new")
		s := newInstaller(t, "")
		err := s.restartOrUndo(t.Context(), []change{{name: "added"}, {name: "unwritten"}, {name: "changed", old: []byte("old")}})
		expect.Contains(t, err, "systemctl restart")
		expect.Equal(t, "files", filesHere(t), map[string]string{"changed": "old", "calls": "enable restart daemon-reload " + want})
	}
}

func TestTheProofRefusesAnotherVersion(t *testing.T) {
	onlyProgram(t, "etcdha", "echo etcdha v1")
	s := &Installer{Program: "etcdha", Version: "v2"}
	_, err := s.Prove(t.Context(), nil, ProofStep, nil)
	expect.Contains(t, err, `whose version is "etcdha v1", but this binary is version v2`)
}

func TestAnAddressOfAnotherHostIsRefused(t *testing.T) {
	k, err := newKey()
	expect.NoError(t, err)
	other, err := newKey()
	expect.NoError(t, err)
	name := installed{"http://127.0.0.1:2379", k, other, ""}.create(t).Config
	plain := read(t, name)
	for _, line := range []string{"  local: http://HOST:2379", `server: {listen: "HOST:2391", tokenFile: token}`} {
		for address, want := range map[string]string{
			"127.0.0.1": "<nil>", "${NODE}": "<nil>", "203.0.113.9": "not an address of the host being set up",
		} {
			write(t, name, plain+strings.Replace(line, "HOST", address, 1))
			expect.Contains(t, fmt.Sprint(checkAddresses(t.Context(), name)), want)
		}
	}
}
