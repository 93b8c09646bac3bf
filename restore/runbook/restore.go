package runbook

import (
	"path/filepath"
	"strings"
)

// join is the command that adds a member back to the cluster after its data was lost or became outdated.
const join = "etcdha member join --set-aside"

// restoreOver returns the restore command for a host that may still have old data. If the restore fails, the old data
// stays in place.
func (c *Cluster) restoreOver(source string) []string {
	return []string{c.restore(source, "--set-aside")}
}

// restore returns the command that restores a cluster of one member.
func (c *Cluster) restore(source string, flags ...string) string {
	alone := `"$MEMBER=$PEER_URL"`
	if c.hasSeveralPeerURLs() {
		alone = `"$ALONE"`
	}

	words := append([]string{"etcdha restore " + source}, flags...)
	words = append(words, strings.Fields(c.storeFlags)...)
	words = append(words, `--name="$MEMBER"`, "--initial-cluster="+alone, `--initial-advertise-peer-urls="$PEER_URL"`,
		flag("data-dir", c.DataDir))

	if c.WALDir != "" {
		words = append(words, flag("wal-dir", c.WALDir))
	}
	if c.Etcd.Form == unit { // a new disk belongs to root, and etcd often runs as another user
		service := strings.TrimSuffix(filepath.Base(c.Etcd.File), ".service")
		words = append(words, `--owner="$(systemctl show -p User --value `+service+` | grep . || echo root)"`)
	}
	if c.Kubernetes {
		words = append(words, "--kubernetes")
	}

	return command(words...)
}

// tryRestore returns a step with a dry run of the restore. The dry run fails if the installed etcd is too old for the backup.
// The operator thus learns of that problem before stopping anything.
func (c *Cluster) tryRestore(source string) Step {
	line := "etcdha restore " + source + c.storeFlags + " " + flag("data-dir", c.DataDir) + " --dry-run"
	if c.Kubernetes {
		line += " --kubernetes --apiserver-stopped"
	}
	return Step{Note: "This check changes nothing. It fails if etcd is too old for the backup.", On: OneMember, Commands: []string{line}}
}
