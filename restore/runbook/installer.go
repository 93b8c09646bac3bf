package runbook

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/text"
)

// installerDisasters returns the disasters for a cluster whose etcd is run by an installer. In their steps, etcdha
// produces a snapshot, and the installer restores it.
func (c *Cluster) installerDisasters() []Disaster {
	r := c.Installer.Recovery
	if r == nil {
		return []Disaster{{Title: "Members or data are lost",
			When: c.Installer.Name + " has its own procedure: see " + c.Installer.Page + " in the etcdha repository."}}
	}

	all := []Disaster{{
		Title: "No member answers, but the data directories still exist",
		When:  "As soon as a majority is running, the cluster is back, and nothing is lost.",
		Steps: []Step{{On: EveryMember, Commands: r.Start}},
	}}

	if len(c.Members) > 2 {
		all = append(all, Disaster{
			Title: "A member is lost, but the others are working",
			When:  "First remove the lost member from the cluster. Note: " + escape(c.Installer.Members.Text) + ".",
			Steps: []Step{{Note: r.RejoinNote, On: LostMember, Commands: slices.Concat(r.Stop, r.Rejoin)}},
		})
	}

	salvage := "etcdha restore salvage " + text.Quote(c.DataDir) + " --out=salvaged.db"
	all = append(all, Disaster{
		Title: "Quorum is lost for good, but some data remains", When: "Use the host with the newest data, as shown by etcdha member status. " +
			"Writes that reached only the lost members cannot be recovered.",
		Steps: c.installerRestore(NewestMember, salvage, getSnapshot("salvaged.db"), "rm salvaged.db"),
	})

	if c.Backup != nil {
		all = append(all, c.installerDataLost())
	}
	if c.Kubernetes {
		all = append(all, c.namespaceDeleted(), c.objectsChanged())
	}
	return all
}

func (c *Cluster) installerDataLost() Disaster {
	d := Disaster{
		Title: "All data are lost",
		When: "Everything after the newest moment in the store is lost. To restore an earlier moment, add --at TIME to snapshot get. " +
			ifRefused + " On new hosts, first install " + c.Installer.Name + " as before, and do not start it. " + installer.SetUpAgain.Text + ".",
	}

	ofLineage := ` --cluster="$LINEAGE"` + c.storeFlags
	steps := c.installerRestore(OneMember, getSnapshot("now")+ofLineage)
	if c.Backup.Files {
		steps = slices.Insert(steps, 1, c.installerFiles(ofLineage)) // step 0 stops the members
	} else {
		d.When += " **The backups lack files that new hosts need**: " + escape(strings.Join(c.Installer.Keep, ", ")) + "."
	}

	d.Steps = append(c.chooseLineage(), steps...)
	return d
}

// installerFiles returns the step that restores the files of a Kubernetes installer, such as k3s, from the backup. On a new
// host, the installer may already have generated new keys, which the step moves aside. Before it moves them, the step checks
// that the backup contains the cluster's original key file.
func (c *Cluster) installerFiles(flags string) Step {
	const restore = "etcdha restore files latest"
	key := text.Quote(c.Installer.Keep[0])
	commands := []string{restore + flags + " | grep -F " + key + " || ! echo not found in the backup: " + key}
	for _, name := range c.Installer.Recovery.Generated {
		commands = append(commands, installer.SetAside(name))
	}

	return Step{
		Note: "Skip this step if the host still has all its old files. If " + c.Installer.Name + " has started on a new host, " +
			"it has generated new keys. These commands replace the new keys with the old keys from the backup.",
		On: OneMember, Commands: append(commands, restore+" --apply"+flags),
	}
}

func getSnapshot(from string) string {
	return "etcdha snapshot get " + from + " " + installer.SnapshotFile + " --kubernetes"
}

// installerRestore returns the steps that stop the members, restore a snapshot, and make the other hosts rejoin.
// fetchCommands are the shell commands that produce the snapshot file. They run before the restore, so etcd's old data stays
// in place if they fail.
func (c *Cluster) installerRestore(on Hosts, fetchCommands ...string) []Step {
	r := c.Installer.Recovery
	restore := []string{"etcdha host restore " + installer.SnapshotFile, "rm " + installer.SnapshotFile, r.StartRestored}
	steps := []Step{
		{On: RunningMembers, Commands: r.Stop},
		{Note: r.RestoreNote, On: on, Commands: slices.Concat(fetchCommands, restore)},
	}

	if len(c.Members) > 1 {
		steps = append(steps, Step{Note: r.RejoinNote, On: OtherMembers, Commands: r.Rejoin})
	}
	return steps
}
