//go:build linux

package nodes

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

const newestBackup = `etcdha snapshot list | grep -oE '[0-9]{8}T[0-9]{6}Z-\S+' | sort | tail -n 1`

// An administrator has left. The lines of keys.md and certificates.md replace the keys and etcd's CA, while Kubernetes writes.
func TestNewKeysAndANewCA(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	cp1, cp2, cp3 := c.node("cp1"), c.node("cp2"), c.node("cp3")
	cp1.must("etcdha member guard --yes") // only the first node would bootstrap an empty cluster
	o := c.protect(cp1)
	cp1.must(`sed -i 's/snapshot: {.*/snapshot: {schedule: "* * * * *"}/' /etc/etcdha/config.yaml; etcdha init --hosts cp2,cp3`)
	older := strings.TrimSpace(cp1.must(newestBackup))
	cp1.must("mkdir former; mv " + recoveryKey + " former; cp " + etcdPKI + "/* former")
	w, stopWatching := c.startWriter(cp1), c.keepsQuorum(cp1, cp2, cp3)

	o.outside.must(": >events")
	replaceKeys(cp1)
	expect.Equal(t, "test alerts", strings.Count(o.outside.read("events"), `"subject":"test"`), 6)

	expectAccess(cp1, "former", true, cp1, cp2, cp3)
	replaceCA(cp1, cp2, cp3)
	stopWatching()
	w.stop(cp1, cp2, cp3)
	expect.Equal(t, "failed writes", w.failed.Load(), 0)

	expectAccess(cp1, "former", false, cp1, cp2, cp3)
	expectAccess(cp1, etcdPKI, true, cp1, cp2, cp3)
	cp1.must("for name in ca server peer healthcheck-client; do if cmp -s {former," + etcdPKI + "}/$name.key; then exit 1; fi; done")

	last := strings.TrimSpace(cp1.must(newestBackup))
	cp1.eventually(newestBackup + " | grep -v " + last) // the service takes the next one
	cp1.must("for f in " + etcdPKI + "/ca.{crt,key}; do etcdha restore files latest --print $f | cmp - $f || exit; done")
	for _, n := range []*node{cp1, cp2, cp3} {
		c.logf("%s", n.eventually("etcdha status"))
	}

	// Hosts that have their files keep the new CA.
	cp1.prints("etcdha recover --yes --at "+older, 0)
	expectAccess(cp1, "former", false, cp1, cp2, cp3)
}

// replaceKeys follows "An administrator has left". The store of the lab has only one user, so its credentials stay.
func replaceKeys(n *node) {
	steps := blocks(n.t, "keys.md", "An administrator has left")
	filled := strings.NewReplacer("=KEY", "="+siteWriter, "=SECRET", "="+siteWriterSecret, "FILE", recoveryKey)

	n.types(filled.Replace(steps[0]), steps[1])

	// The nodes get the keys in turn, so the last one may have saved with the old keys in between.
	const replaceBackups = `etcdha status | sed -n 's/.*then replace its backups*: //p' | sh; `
	n.eventually(replaceBackups + filled.Replace(steps[2]))
}

// replaceCA follows "Replace etcd's CA". It tries the last step too early, which must not restart a member.
func replaceCA(cp1, cp2, cp3 *node) {
	steps := blocks(cp1.t, "certificates.md", "Replace etcd's CA")
	onCP1 := strings.NewReplacer("OTHERS", "cp2 cp3")
	trust, renew, drop := onCP1.Replace(steps[0]), steps[1], onCP1.Replace(steps[2])

	cp1.types(trust)
	cp1.types(renew)
	cp2.types(renew)

	// The reason of the refusal depends on whether cp3 is the leader.
	if printed := cp1.prints(drop, 11); strings.Contains(printed, "-> restart") {
		cp1.t.Fatal("a member was restarted while cp3 had certificates of the old CA")
	}

	cp3.types(renew)
	cp1.types(drop)
}

// expectAccess checks whether the members accept the peer certificate in a directory of n, at the client port and at the peer port.
func expectAccess(n *node, dir string, want bool, members ...*node) {
	n.t.Helper()

	// The peer port offers HTTP/2, but does not serve it.
	curl := "curl -fsS --http1.1 --cacert " + etcdPKI + "/ca.crt --cert " + dir + "/peer.crt --key " + dir + "/peer.key https://"

	for _, m := range members {
		for _, port := range []string{":2379", ":2380"} {
			r := n.run(curl + m.address + port + "/version")
			expect.Equal(n.t, m.name+port+" accepts the certificate in "+dir+" ("+r.stderr+")", r.code == 0, want)
		}
	}
}
