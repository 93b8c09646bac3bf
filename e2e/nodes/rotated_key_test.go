//go:build linux

package nodes

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The key for encryption at rest is rotated. The blocks of verification.md then read a backup from before, and recover restores it.
func TestRotatedKeyAtRest(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	c.kubeadm.Cluster = "apiServer: {extraArgs: [{name: encryption-provider-config, value: " + atRestFile + "}]}"
	n := c.boot("cp1")
	n.writeKeysAtRest("key1")
	c.init(n)
	n.must("kubectl create secret generic database --from-literal=password=first; etcdha init --store " + store)
	old := find(t, backupID, n.must("etcdha snapshot list"))
	n.start("etcdha snapshot capture")
	recipe := blocks(t, "verification.md", "The key for encryption at rest was rotated")

	c.logf("the apiserver has both keys, and only one Secret is rewritten")
	n.usesKeysAtRest("key2", "key1")
	n.must("cp " + atRestFile + " both.yaml; kubectl create secret generic other --from-literal=password=other")
	during := " --rev " + n.must("kubectl get secret other -o jsonpath={.metadata.resourceVersion}")
	captured := n.eventually("etcdha snapshot extract secrets -n default --encryption-config both.yaml" + during)
	expect.Contains(t, captured, passwordOf("first"), passwordOf("other"))
	n.prints("etcdha restore rehearse --members 1"+during, 13, "do not contain encryption key aescbc:key2")
	n.prints(recipe[0], 0, "with the keys aescbc:key1 and aescbc:key2")

	c.logf("all Secrets are rewritten, and the old key is dropped")
	n.must(`kubectl patch secret database -p '{"stringData": {"password": "second"}}'
kubectl get secrets --all-namespaces -o json | kubectl replace -f -`)
	n.prints(recipe[0], 0, "with the key aescbc:key2")
	n.usesKeysAtRest("key2")

	n.prints("etcdha snapshot verify "+old, 0)
	n.prints("etcdha restore rehearse --members 1 "+old, 0, "ok    encryption", "with the key aescbc:key1")
	extract := "etcdha snapshot extract " + old + " secrets -n default --encryption-config "
	n.prints(extract+atRestFile, 2, `encrypted with key "key1"`, "etcdha restore files ID --print FILE")
	n.prints(strings.NewReplacer("ID", old, "FILE", atRestFile, "NAMESPACE", "default").Replace(recipe[1]), 0, passwordOf("first"))
	n.prints(extract+"both.yaml --changed", 0, passwordOf("first"))
	n.prints(extract+"old.yaml --changed", 2, `encrypted with key "key2"`)

	c.logf("the cluster goes back to the old backup")
	const lacksKey = "kube-apiserver on cp1 lacks the key aescbc:key1"
	goBack := "etcdha recover --at " + old
	n.prints(goBack+" --yes", 11, lacksKey, "etcdha restore files "+old+" --print "+atRestFile)
	n.must("etcdha host stop --kill apiserver")
	n.prints(goBack+" --dry-run", 0, lacksKey)
	n.writeKeysAtRest("key2", "key1")
	expect.Omits(t, n.prints(goBack+" --yes", 0), lacksKey)
	expect.Contains(t, n.eventually("kubectl get secret database -o yaml"), passwordOf("first"))
}

// writeKeysAtRest writes an EncryptionConfiguration for Secrets. The first key encrypts.
func (n *node) writeKeysAtRest(names ...string) {
	n.t.Helper()
	var keys []string
	for _, name := range names {
		secret := base64.StdEncoding.EncodeToString([]byte(strings.Repeat(name, 4)))
		keys = append(keys, "{name: "+name+", secret: "+secret+"}")
	}

	n.write(atRestFile, `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [{aescbc: {keys: [`+strings.Join(keys, ", ")+"]}}]}]\n")
}

// usesKeysAtRest restarts the apiserver with other keys.
func (n *node) usesKeysAtRest(names ...string) {
	n.t.Helper()
	n.writeKeysAtRest(names...)
	n.must("etcdha host stop --kill apiserver; etcdha host start apiserver")
	n.eventually("kubectl get --raw /readyz")
}

// passwordOf returns the line of a Secret's manifest that holds a password.
func passwordOf(value string) string {
	return "password: " + base64.StdEncoding.EncodeToString([]byte(value))
}
