package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func command(args ...string) remote.Command { return remote.Command{Args: args} }

// etcdha builds an etcdha command line. name is the subcommand, such as "host stop".
func etcdha(name string, args ...string) remote.Command {
	return command(slices.Concat(strings.Fields("etcdha "+name), args)...)
}

// always returns a [Step.Commands] function that gives every host the same commands.
func always(commands ...remote.Command) func(*Host) []remote.Command {
	return func(*Host) []remote.Command { return commands }
}

var (
	stopAPIServer = always(etcdha("host stop", "apiserver"))
	stopEtcd      = always(etcdha("host stop", "etcd"))
	startEtcd     = always(etcdha("host start", "etcd"))
)

func (v *View) joinCommand(s *source, h *Host, args ...string) remote.Command {
	args = append(args, v.endpoints(s))
	if h.Etcd.Service == "" { // no unit or manifest provides the member's name and URLs
		args = append(args, h.Etcd.Name, "--peer-urls="+strings.Join(h.Etcd.PeerURLs, ","))
	}
	return etcdha("member join", args...)
}

// endpoints returns an --endpoints flag that lists the running voters.
func (v *View) endpoints(s *source) string {
	return "--endpoints=" + strings.Join(clientURLs(filter(s.state.Members, func(m dbfile.Member) bool { return v.isUp(m, s) })), ",")
}

// restoreCommand returns the command that restores a single-member cluster on h. s says whether the data comes from the
// backup or from a salvaged snapshot.
func (v *View) restoreCommand(s *source, h *Host) remote.Command {
	var args []string
	if s.mode == modeSalvage {
		args = []string{v.Salvage.File}
	} else {
		args = v.BackupArgs()
		if v.Backup.LacksDigest {
			args = append(args, "--skip-hash-check")
		}
	}

	e := &h.Etcd
	args = append(args, "--set-aside", "--name="+e.Name, "--initial-cluster="+initialCluster(e.Name, e.PeerURLs),
		"--initial-advertise-peer-urls="+strings.Join(e.PeerURLs, ","), "--data-dir="+e.DataDir)
	if e.WALDir != "" {
		args = append(args, "--wal-dir="+e.WALDir)
	}
	// Name etcd's user as the owner of the restored data, because the data directory may be on a new disk that belongs to
	// root.
	if !host.IsRoot(e.User) {
		args = append(args, "--owner="+e.User)
	}
	args = append(args, fmt.Sprint("--bump-revision=", v.bump(s)))

	// Pass --apiserver-stopped, because the cluster's kube-apiservers are stopped by now. A kube-apiserver process that still runs
	// belongs to a workload, not to this control plane.
	return etcdha("restore", append(args, "--kubernetes", "--apiserver-stopped")...)
}

// bump returns the amount by which the restore raises the revision. The restoring host knows only its own old data.
func (v *View) bump(s *source) uint64 {
	bump := restore.ClockBump(v.end(s).Revision, v.highestRevision(), v.Began)
	return (bump + restore.RecoveryBumpStep - 1) / restore.RecoveryBumpStep * restore.RecoveryBumpStep
}

// highestRevision returns the highest revision found on any host or in the store. Clients may have seen that revision.
func (v *View) highestRevision() (highest int64) {
	if b := v.Backup; b != nil {
		highest = max(b.Revision, b.Log.Revision)
	}
	if r := v.CurrentRollback(); r != nil {
		highest = max(highest, r.Above)
	}
	for _, h := range v.Hosts {
		highest = max(highest, cmp.Or(h.state(), new(State)).Revision)
	}
	return highest
}

func initialCluster(name string, peerURLs []string) string {
	return name + "=" + strings.Join(peerURLs, ","+name+"=")
}

func (v *View) startAPIServer(s *source, h *Host) (commands []remote.Command) {
	if servers := v.serversFor(s, h); !slices.Equal(servers, h.APIServer.Servers) {
		commands = append(commands,
			etcdha("apiserver rewire", "--offline", "--file="+h.APIServer.File, "--etcd-servers="+strings.Join(servers, ",")))
	}
	return append(commands, etcdha("host start", "apiserver"))
}

// serversFor returns the etcd servers with which a stopped kube-apiserver should start. Lost hosts are left out,
// because they would serve the old data if they came back.
func (v *View) serversFor(s *source, h *Host) []string {
	if h.APIServer.Stacked || h.APIServer.Enabled {
		return h.APIServer.Servers
	}

	members := v.futureMembers(s)
	kept := filter(h.APIServer.Servers, func(server string) bool {
		m := dbfile.Member{ClientURLs: []string{server}}
		on := v.hostOf(m)
		isListed := slices.Contains(clientURLs(members), server) || lists(members, m)
		return isListed || on != nil && v.shouldVote(on, s)
	})
	if len(kept) > 0 {
		return kept
	}
	return clientURLs(members)
}

// futureMembers returns the members of the cluster, and the hosts that will join it. A member can appear twice.
func (v *View) futureMembers(s *source) []dbfile.Member {
	members := slices.Clone(s.state.Members)
	for _, h := range v.where(func(h *Host) bool { return v.shouldVote(h, s) }) {
		members = append(members, h.member(0))
	}
	return members
}

func (v *View) save(h *Host) []remote.Command {
	return []remote.Command{etcdha("snapshot save", v.saveArgs(h)...)}
}

func (v *View) saveArgs(h *Host) []string {
	args := []string{"--cluster=" + v.Backup.Name}
	for _, recipient := range v.recipients {
		args = append(args, "--encrypt-to="+recipient)
	}

	files := filter(v.WithFiles, func(name string) bool { return !slices.Contains(h.MissingFiles, name) })
	for _, name := range files {
		if name != kubeadm.Word || h.Kubeadm.CA {
			args = append(args, "--with-files="+name)
		}
	}

	return args
}

func (v *View) compare(h *Host) []remote.Command {
	args := v.BackupArgs()
	lacksLog := v.Backup.Cut.IsZero() && v.storeEnd().Revision > h.Backup.Log.Revision
	// The cluster may have been salvaged from its data directories, which needs neither the backup's decryption key nor
	// the change log. If one of these is unavailable, pass only the first argument, the backup ID.
	if v.checkBackup() != nil || lacksLog {
		args = args[:1]
	}
	return []remote.Command{etcdha("recover compare", args...)}
}

func clientURLs(members []dbfile.Member) (urls []string) {
	for _, m := range members {
		urls = append(urls, m.ClientURLs...)
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}
