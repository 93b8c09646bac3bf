package installer

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/text"
)

// SnapshotFile is the name of a snapshot in a runbook, and in an archive for k0s.
const SnapshotFile = "etcd-snapshot.db"

// Recovery is how an installer restores a snapshot, and how its other hosts join again.
type Recovery struct {
	Root      string   // its --data-dir
	Data      string   // directory to move away before a restore or a join
	Generated []string // keys that its first start makes; those of a backup have to replace them
	// PeerAddress has the names of the setting from which its restore takes the address of the member.
	PeerAddress []string
	// Own has the other settings that must have an address of the host. Those in Advertised often have that of a NAT.
	Own, Advertised []string
	// Join and OfNode are top-level keys of its configuration: for the server to join, and for the name and addresses of a node.
	Join, OfNode []string
	// TakesArchive is true if it restores an archive with its configuration. Otherwise it takes [Installer.ResetArgs].
	TakesArchive bool

	// Commands and notes for a runbook. Start does not wait for a quorum.
	Start, Stop, Rejoin     []string
	StartRestored           string
	RestoreNote, RejoinNote string
}

func rancherRecovery(name, root, unit, config, joinPort string) *Recovery {
	server, start := root+"/server", "systemctl start "+unit
	return &Recovery{
		Root: root, Data: server + "/db", PeerAddress: []string{"node-ip", "i"},
		Generated: []string{server + "/token", server + "/cred/encryption-config.json"},

		Own: []string{"bind-address"}, Advertised: []string{"advertise-address"}, Join: []string{"server"},
		OfNode: []string{"node-name", "node-ip", "node-external-ip", "advertise-address", "bind-address"},

		Start: []string{"systemctl start --no-block " + unit}, Stop: []string{"systemctl stop " + unit},
		StartRestored: start,
		RestoreNote:   "In the unit and the configuration of " + name + ", use this host's addresses and the old cluster's token.",
		Rejoin:        []string{SetAside(server + "/db"), start},
		RejoinNote: "**First make sure that " + config + " has the token, and `server: https://HOST:" + joinPort +
			"` where HOST is a working server.** Without `server:`, " + name + " bootstraps an empty cluster." + copyFiles,
	}
}

func k0sRecovery(root string) *Recovery {
	const (
		start    = "systemctl start k0scontroller"
		hasToken = "systemctl show -p ExecStart k0scontroller | grep -q -e --token-file || ! echo 'the unit has no --token-file'"
	)
	return &Recovery{
		Root: root, Data: root + "/etcd", PeerAddress: []string{"spec.storage.etcd.peerAddress"}, TakesArchive: true,
		Generated: []string{root + "/pki"}, Own: []string{"spec.api.address"},

		Start: []string{"systemctl start --no-block k0scontroller"}, Stop: []string{"systemctl stop k0scontroller"},
		StartRestored: start,
		RestoreNote:   "If k0s has a configuration file, use this host's addresses in that file, and the same externalAddress as before.",
		Rejoin:        []string{hasToken, SetAside(root + "/etcd"), SetAside(root + "/pki"), start}, // with a CA, earlier versions do not join
		RejoinNote: "**First run `k0s token create --role=controller` on a working controller, and save the output in the --token-file " +
			"of this host's unit.** The unit of the cluster's first controller has no --token-file: on that host, add the flag, " +
			"and run `systemctl daemon-reload`. Without a token, k0s bootstraps an empty cluster." + copyFiles,
	}
}

const copyFiles = " A new host also needs the configuration, edited for its own addresses. Copy the files that the configuration " +
	"refers to, such as encryption keys."

// ResetArgs returns the arguments with which k3s or RKE2 restores a snapshot. They include those of the unit, which the reset does
// not read. They may have a token.
func (i *Installer) ResetArgs(snapshot string) []string {
	args := []string{"server"}
	if at := slices.Index(i.Server.Args, "server"); at >= 0 {
		args = slices.Clone(i.Server.Args[at:])
	}
	// The last value of a flag counts, but its two names cannot be mixed.
	set := func(long, short, value string) string {
		if len(i.Server.Values(short)) > 0 {
			return "-" + short + "=" + value
		}
		return "--" + long + "=" + value
	}
	return append(args, "--cluster-reset", "--cluster-reset-restore-path="+snapshot, "--etcd-s3=false",
		set("data-dir", "d", i.Recovery.Root), set("server", "s", "")) // the reset refuses a server to join
}

// SetAside returns a command that renames a file or a directory, if it exists.
func SetAside(name string) string {
	return fmt.Sprintf(`[ ! -e %s ] || mv %[1]s %[1]s."$(date +%%s)"`, text.Quote(name))
}
