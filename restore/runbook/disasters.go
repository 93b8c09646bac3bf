package runbook

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/text"
)

// Disasters returns the disasters that apply to the cluster, with their recovery steps. The mildest disaster comes first.
func (c *Cluster) Disasters() []Disaster {
	if c.Installer != nil {
		return c.installerDisasters()
	}

	all := []Disaster{c.membersStopped()}
	if len(c.Members) > 2 {
		all = append(all, c.memberLost(), c.corrupt())
	}
	all = append(all, c.quorumLost())
	if c.Backup != nil {
		all = append(all, c.dataLost(), c.withService(c.hostsLost()))
	}

	if c.Kubernetes {
		all = append(all, c.namespaceDeleted(), c.objectsChanged())
		if c.Backup != nil {
			all = append(all, c.overwritten())
		}
	}

	return all
}

func (c *Cluster) membersStopped() Disaster {
	when := "Start every etcd. As soon as a majority is running, the cluster is back, and nothing is lost. " +
		"If etcdha member status reports an expired certificate, first follow its instructions to renew the certificate. " +
		"If a member does not start, its log says why"
	if len(c.Members) > 2 {
		when += ". Fix that cause. Treat the member as lost, and replace it, only if its data is damaged"
	}

	return Disaster{
		Title: "No member answers, but the data directories still exist",
		When:  when + ".",
		Steps: []Step{
			{On: EveryMember, Commands: c.Etcd.Start},
			{On: OneMember, Commands: []string{waitCommand("")}},
		},
	}
}

func (c *Cluster) memberLost() Disaster {
	return Disaster{
		Title: "A member is lost, but the others are working",
		When:  "The member's data is gone or damaged. These steps move any old data aside and get a new copy from the other members.",
		Steps: c.rejoin(LostMember),
	}
}

// rejoin returns the steps that make hosts join the cluster again, whether or not the member list still includes them.
//
// If each kube-apiserver uses the etcd on its own host, the steps stop that kube-apiserver first. The reason is that kubelet
// may have started etcd with no data. A kube-apiserver that read from this empty etcd would report every Pod as deleted.
func (c *Cluster) rejoin(on Hosts) []Step {
	if !c.Stacked {
		return []Step{{On: on, Commands: []string{join}}}
	}
	return []Step{{On: on, Commands: appendCopy(stopAPIServer, join)}, c.startAPIServers()}
}

func (c *Cluster) startAPIServers() Step {
	if c.Stacked {
		return Step{On: ServingAPIServers, Commands: startAPIServer}
	}
	return Step{On: EveryAPIServer, Commands: startAPIServer}
}

func (c *Cluster) corrupt() Disaster {
	replace := c.rejoin(LostMember)
	replace[0].Note = "Replace the member that differs from the majority."
	replace[0].Commands = slices.Insert(replace[0].Commands, len(replace[0].Commands)-1, "etcdha host set-aside")

	return Disaster{
		Title: "A CORRUPT alarm",
		When:  "Members have different data, and the alarm may name the wrong member. Compare the members' hashes first.",
		Steps: slices.Concat(
			[]Step{{On: OneMember, Commands: []string{"etcdha member status --hash"}}},
			replace,
			[]Step{{Note: "Then end the alarm.", On: OneMember, Commands: []string{"etcdha alarm disarm"}}},
		),
	}
}

func (c *Cluster) quorumLost() Disaster {
	when := "The surviving members have newer data than any backup. One of them starts a new cluster, which the others join."
	if len(c.Members) == 1 {
		when = "The data directory has newer data than any backup."
	}

	return Disaster{
		Title: c.quorumLostTitle(),
		When:  when + " Do not use --force-new-cluster, which loses acknowledged writes.",
		Steps: slices.Concat(c.stopAll(), []Step{
			{On: LeftMembers, Commands: []string{c.inspectCommand()}},
			{
				Note: "Choose the member with the highest TERM. If several are equal, choose the highest LAST ENTRY.",
				On:   NewestMember, Commands: c.restoreOver(text.Quote(c.DataDir)),
			},
		}, c.restartCluster(NewestMember)),
	}
}

// stopAll returns the steps that stop all kube-apiservers and etcd members.
func (c *Cluster) stopAll() []Step {
	stopped := Step{Note: "Also stop any etcd that started with an empty data directory: it may have bootstrapped a separate cluster.",
		On: RunningMembers, Commands: c.Etcd.Stop}
	if len(c.Members) == 1 {
		stopped.Note = ""
		stopped.On = OneMember
	}

	return []Step{{On: EveryAPIServer, Commands: stopAPIServer}, stopped}
}

// restartCluster returns the steps that start the restored member and the kube-apiservers, and then rejoin the other members.
func (c *Cluster) restartCluster(first Hosts) []Step {
	steps := []Step{
		// The note warns the operator because etcd would bootstrap an empty cluster if it were started after a failed
		// restore.
		{Note: "Continue only when the restore has succeeded.", On: first, Commands: appendCopy(c.Etcd.Start, waitCommand(""))},
		c.startAPIServers(),
	}

	if len(c.Members) > 1 {
		rejoin := c.rejoin(OtherMembers)
		rejoin[0].Note = "This can wait until the other hosts are repaired."
		steps = append(steps, rejoin...)
	}
	return steps
}

func (c *Cluster) quorumLostTitle() string {
	switch {
	case len(c.Members) == 1:
		return "The member no longer starts, but its data directory still exists"
	case len(c.Members)%2 == 0:
		return "At least half of the members will never start again, but some data directories still exist"
	}
	return "Most members will never start again, but some data directories still exist"
}

func (c *Cluster) dataLost() Disaster {
	return Disaster{
		Title: "No data directory is left",
		When:  "These steps restore the newest backup, with the changes that were captured after it. Later writes are lost. " + ifDamaged,
		Steps: slices.Concat(
			c.chooseLineage(),
			[]Step{c.tryRestore(newest)},
			c.stopAll(),
			[]Step{{On: OneMember, Commands: c.restoreOver(newest)}},
			c.restartCluster(OneMember),
			[]Step{{On: OneMember, Commands: []string{"etcdha restore check " + newest + c.storeFlags}}},
		),
	}
}

const (
	// newest holds the arguments that make "etcdha restore" use the newest data. That is the newest backup, plus any later
	// etcd writes that were recorded in the backup store. The runbook runs this restore on only one host, so that all members
	// end up with the same data.
	newest = `now --cluster="$LINEAGE"`

	ifDamaged = "If the change log is damaged, the restore prints a --rev flag for the newest verifiable moment. " +
		"Add that flag to each command that uses `now`. " + ifRefused

	ifRefused = "If a store cannot be read, or an emergency backup is newer, `now` is refused with a command for each choice. " +
		"Use the id and any --rev of your choice in place of each `now`."
)

// lineageSetting returns the shell assignment of LINEAGE. A lineage is a series of backups from one unbroken history of a
// cluster, and a backup store can hold several. The recovery commands must name the lineage, because they cannot look it up
// in a cluster that is down.
func (c *Cluster) lineageSetting() string {
	return "LINEAGE=" + text.Quote(c.Name+"/"+c.Backup.Lineage)
}

// backupSetting returns the shell assignment that sets BACKUP to the id of the newest backup. An id is unambiguous even if
// the store holds backups from several histories of the cluster, such as before and after a restore.
func (c *Cluster) backupSetting() string { return "BACKUP=" + c.Backup.ID }

// waitCommand returns a command that waits until etcd has a leader. On timeout, the command prints the end of etcd's log and
// fails.
//
// The command must not call etcdha from a separate shell process, such as "sh -c". When the runbook is tested, etcdha is a
// shell function, and that process would not have it.
func waitCommand(flags string) string {
	return "(for try in $(seq 90); do etcdha member status" + flags + " && exit; sleep 2; done; etcdha host log etcd; false)"
}

func (c *Cluster) namespaceDeleted() Disaster {
	return Disaster{
		Title: "A namespace was deleted",
		When: "Set NAMESPACE. If it was deleted in the last five minutes, these steps need no backup. " +
			"For an older deletion, " + fromStore + " " + encrypted,
		Steps: []Step{
			{On: OneAPIServer, Commands: []string{"NAMESPACE=shop", saveNow, `etcdha snapshot log now.db -n "$NAMESPACE"` + c.storeFlags}},
			{Note: "Use the revision of the line marked `deleted`.", On: OneAPIServer, Commands: c.withKubectl(
				exampleRevision,
				`kubectl wait --for=delete "namespace/$NAMESPACE" --timeout=5m`,
				`etcdha snapshot extract now.db --before "$REVISION" -n "$NAMESPACE"`+c.storeFlags+` | kubectl apply --server-side -f -`,
			)},
			removeNow,
		},
	}
}

// removeNow is the step that deletes the temporary snapshot file now.db. It is a separate step so that the operator can first
// check that the objects were restored. The restore command is a shell pipeline, which can exit with 0 after a failure. A
// deletion chained to that command would then run despite the failure.
var removeNow = Step{
	Note: "When the objects are restored, remove the file, because it contains every Secret.", On: OneAPIServer,
	Commands: []string{"rm -f now.db"},
}

const (
	// saveNow saves a snapshot to the local file now.db. It clears ETCDHA_STORE, because the command would otherwise also
	// put an unencrypted snapshot into the store.
	saveNow = "ETCDHA_STORE= etcdha snapshot save now.db"

	exampleRevision = "REVISION=48213100"
	jobBeforeLog    = "If the log does not reach back to the start of the job, " + fromStore
	encrypted       = "If kube-apiserver encrypts Secrets, " +
		"first export ETCDHA_ENCRYPTION_CONFIG with the path of its --encryption-provider-config file."

	fromStore = `replace now.db --before "$REVISION" with a time before the change, such as --at 2026-11-20T02:40:00Z. ` +
		"If changes were not captured, write the time as @2026-11-20T02:40:00Z, without --at. " +
		"This selects the last backup before that time."
)

// withKubectl prepends a command that sets KUBECONFIG to the installer's kubeconfig, which root's kubectl does not find
// by itself.
func (c *Cluster) withKubectl(commands ...string) []string {
	file := "/etc/kubernetes/admin.conf"
	if c.Installer != nil {
		file = c.Installer.Kubeconfig
	}
	return append([]string{`[ ! -e ` + file + ` ] || export KUBECONFIG="${KUBECONFIG:-` + file + `}"`}, commands...)
}

func (c *Cluster) objectsChanged() Disaster {
	return Disaster{
		Title: "A batch job has changed or deleted many objects",
		When:  "Stop the job first. Objects that the job created are kept. " + encrypted,
		Steps: []Step{
			{On: OneAPIServer, Commands: []string{saveNow, "etcdha snapshot log now.db --since 15m"}},
			{Note: "Use the revision of the job's first change. Legitimate changes after that revision are also undone. " + jobBeforeLog,
				On: OneAPIServer, Commands: c.withKubectl(
					exampleRevision,
				)},
			{Note: "Skip this if the job has deleted nothing.", On: OneAPIServer, Commands: []string{
				`etcdha snapshot extract now.db --before "$REVISION" --missing` + c.storeFlags + ` | kubectl apply --server-side -f -`,
			}},
			{Note: "This restores the objects that the job changed.", On: OneAPIServer, Commands: []string{
				`etcdha snapshot extract now.db --before "$REVISION" --changed` + c.storeFlags + ` | kubectl replace -f -`,
			}},
			removeNow,
		},
	}
}

func (c *Cluster) overwritten() Disaster {
	when := "This rolls back the whole cluster. Set AT to the last minute before the bad changes, in UTC. " +
		"The command needs ssh to the other hosts. It shows what will change, asks for confirmation, " +
		"and prints a command that undoes the rollback. " +
		"Without ssh, take a backup, and use restore --at as described in etcdha's docs/restore.md."
	commands := []string{"AT=2026-11-20T23:52:11Z"}
	seal := c.encryptFlags
	if len(c.Backup.Recipients) > 0 && seal == "" {
		request, settings, flags := c.askForRecipients()
		when = when + " " + request
		commands = appendCopy(commands, settings...)
		seal = flags
	}

	return Disaster{
		Title: "The API no longer works after bad changes",
		When:  when,
		Steps: []Step{{On: OneMember, Commands: appendCopy(commands, `etcdha recover --at "$AT"`+seal+c.storeFlags)}},
	}
}

// askForRecipients returns the parts of a runbook step that asks the operator for the public keys that encrypt the backups:
// an instruction, shell assignments to fill in, and flags that use the assigned variables. etcdha cannot fill in the keys
// itself, because a backup's metadata holds only their fingerprints.
func (c *Cluster) askForRecipients() (request string, commands []string, flags string) {
	request = "Set RECIPIENT to the public key that encrypts your backups."
	names := []string{"RECIPIENT"}
	if n := len(c.Backup.Recipients); n > 1 {
		request = fmt.Sprintf("Your backups have %d public keys: put each into one of the RECIPIENT variables.", n)
		names = nil
		for i := range n {
			names = append(names, fmt.Sprint("RECIPIENT", i+1))
		}
	}

	for _, name := range names {
		commands = append(commands, name+"=age1...")
		flags += ` --encrypt-to="$` + name + `"`
	}
	return request, commands, flags
}

// appendCopy appends to a list of commands without modifying its backing array, which other steps may share.
func appendCopy(first []string, more ...string) []string {
	return append(first[:len(first):len(first)], more...)
}
