package guides

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage/seal"
)

const (
	keysPage = "docs/keys.md"

	// formerKeys is the file with every private key that the former administrator has or can derive.
	formerKeys = "former-keys.txt"
)

func TestAnAdministratorWhoHasLeftReadsNoNewBackup(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	need.Programs(t, "age-keygen")

	n := newNode(t)
	old := n.save()
	n.prepare("mv etcdha-recovery-key.txt " + formerKeys + " && cp /etc/etcdha/secrets/etcdha/sign-key former-sign-key")

	// Without a running daemon, status does not find the cluster safe.
	successor := e2etest.AddS3User(t, n.server)
	steps := blocks(t, keysPage, "An administrator has left", "=KEY", "="+successor.AccessKey, "=SECRET", "="+successor.SecretKey,
		"FILE", "etcdha-recovery-key.txt", "etcdha status", "etcdha snapshot list")
	distribute, use, check, distrust := steps[0], steps[1], steps[2], steps[3]

	// The other nodes must be able to read what a node writes one round ahead of them.
	n.prepare("cp -r /etc/etcdha behind")
	n.prepare(distribute)
	e2etest.RemoveS3User(t, n.server, n.user)
	n.prepare("cp /etc/etcdha/secrets/etcdha/*Key behind/secrets/etcdha")
	n.prepare("etcdha restore rehearse " + n.save() + " --config behind/config.yaml")

	n.prepare("rm -r behind && cp -r /etc/etcdha behind")
	n.prepare(use)
	fresh := n.save()
	n.prepare("etcdha restore rehearse " + fresh + " --config behind/config.yaml")
	n.prepare(check)

	credentials := n.deriveSecrets()
	expect.Equal(t, "the credentials that the old key yields", credentials, []e2etest.S3User{n.user})

	printed, code := n.run(credentialsOf(n.user) + " etcdha snapshot list --config /dev/null --store '" + n.store + "'")
	e2etest.ExpectExit(t, code, 12, printed)

	expect.Equal(t, "the old keys read a new backup", n.formerKeysRead(fresh), false)
	expect.Equal(t, "the old keys read an old backup", n.formerKeysRead(old), true)
	n.prepare("etcdha restore rehearse " + old)
	n.prepare("etcdha snapshot verify " + old + " --verify-key etcdha-recovery-key.txt")

	// With write access to the store, the old signing key forges backups until the last step.
	n.etcd.Put(t, "key", "forged")
	n.prepare("etcdha snapshot save --sign-key former-sign-key")
	ids := idsOf(n.backups())
	forged := ids[len(ids)-1]
	n.prepare("etcdha snapshot verify " + forged)

	n.prepare(distrust)
	for _, keys := range []string{"", " --identity etcdha-recovery-key.txt"} {
		n.prepare("etcdha snapshot verify " + fresh + keys)
		printed, code = n.run("etcdha snapshot verify " + forged + keys)
		e2etest.ExpectExit(t, code, 10, printed)
	}
}

func TestAnUnsignedSetupBeginsToSign(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()

	// Leave what init wrote before it signed, with a store that has only unsigned backups.
	n := newNode(t)
	n.prepare("sed -i '/signKeyFile/d; /verifyKeyFiles/d; s|backups/etcd|backups/unsigned|' /etc/etcdha/config.yaml && " +
		"rm /etc/etcdha/secrets/etcdha/sign-key /etc/etcdha/secrets/etcdha/verify-key && " +
		"grep -v 'verify key' etcdha-recovery-key.txt >saved.txt && rm etcdha-recovery-key.txt && cp /etc/etcdha/config.yaml etc/old.yaml")
	old := n.save()

	n.prepare(blocks(t, keysPage, "Begin to sign", "FILE --hosts cp2,cp3", "saved.txt")[0])

	n.prepare("etcdha restore rehearse " + old + " --identity saved.txt")
	n.prepare("etcdha daemon --once verify --leader-elect=false")
	n.pruneToTheNewest()
	expect.Equal(t, "the old backup is kept", slices.Contains(idsOf(n.backups()), old), false)

	n.etcd.Put(t, "key", "forged")
	n.prepare("etcdha snapshot save --config etc/old.yaml")
	printed, code := n.run("etcdha snapshot get latest db --config etc/old.yaml --identity saved.txt")
	e2etest.ExpectExit(t, code, 10, printed)
}

// This test shows why the manual asks for more than a new recovery key.
func TestANewRecoveryKeyAloneLocksNobodyOut(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	need.Programs(t, "age-keygen")

	n := newNode(t)
	n.prepare("mv etcdha-recovery-key.txt " + formerKeys)

	n.prepare(blocks(t, keysPage, "Replace the recovery key")[0])
	fresh := n.save()

	expect.Equal(t, "the old recovery key reads a new backup", n.formerKeysRead(fresh), false)
	n.deriveSecrets()
	expect.Equal(t, "the node key from an old backup reads a new backup", n.formerKeysRead(fresh), true)
}

// deriveSecrets opens every installation in the store that formerKeys can decrypt, as somebody with a copy of the store could.
// It adds their node keys to that file, and returns their distinct credentials.
func (n *node) deriveSecrets() []e2etest.S3User {
	n.t.Helper()
	file := filepath.Join(n.dir, formerKeys)
	credentials := make(map[e2etest.S3User]bool)

	for _, b := range n.backups() {
		var keys seal.Identities
		expect.NoError(n.t, keys.AddFile(file, nil))

		files, err := b.OpenInstallation(&keys)
		if err != nil {
			expect.ErrorIs(n.t, err, seal.ErrNoIdentity)
			continue
		}

		secret := func(name string) string { return strings.TrimSpace(string(files["secrets/etcdha/"+name])) }
		credentials[e2etest.S3User{AccessKey: secret("accessKey"), SecretKey: secret("secretKey")}] = true
		e2etest.WriteFile(n.t, file, string(e2etest.ReadFile(n.t, file))+secret("node-key")+"\n")
	}
	return slices.Collect(maps.Keys(credentials))
}

// formerKeysRead reports whether formerKeys decrypts a backup in a copy of the store.
func (n *node) formerKeysRead(id string) bool {
	n.t.Helper()
	n.prepare("etcdha snapshot copy " + id + " --to copy")

	printed, code := n.run("etcdha snapshot get " + id + " " + filepath.Join(n.t.TempDir(), "db") +
		" --config /dev/null --store copy --verify-key none --identity " + formerKeys)
	if code != 0 {
		expect.Contains(n.t, printed, "the given identity does not match")
	}
	return code == 0
}
