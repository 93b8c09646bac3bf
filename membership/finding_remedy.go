package membership

import (
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/installer"
)

// Commands returns the commands that the observation's findings advise.
func (o *Observation) Commands() installer.Commands { return o.commands }

// WithCommands returns a copy of the observation whose findings advise an installer's commands instead of etcdha's, for
// example when k3s runs etcd. Members in pods keep their own advice. The copy shares its members with o.
func (o *Observation) WithCommands(commands installer.Commands) *Observation {
	own := *o
	own.setCommands(commands)
	return &own
}

// setCommands sets the commands to advise, and adapts them to what is known about the cluster.
func (o *Observation) setCommands(commands installer.Commands) {
	o.commands = commands.ForMembersAt(o.peerURLs()...)
	if o.servesKubernetes {
		o.commands = o.commands.ForKubernetes()
	}
}

// setCommand sets the remedy to a single etcdha command that can be run as is.
func (f *Finding) setCommand(command advice.Command) {
	f.Remedy = command.Hint()
	f.Command = command
}

// setAdvice sets the finding's remedy to a text for the user to read. It clears Command, because such a text cannot be run
// as is.
func (f *Finding) setAdvice(remedy advice.Hint) {
	f.Remedy = remedy
	f.Command = ""
}

// adviseSettings sets f's remedy to restarting the member with the given settings.
func (o *Observation) adviseSettings(f *Finding, settings ...string) {
	if o.commands.IsManaged() {
		f.setAdvice(o.commands.Set(f.Member, settings...))
		return
	}
	f.setCommand(installer.Set(f.Member, settings...))
}

// postponeWithoutQuorum prefixes f's remedy with "when quorum is back" if the cluster has no quorum.
func (o *Observation) postponeWithoutQuorum(f *Finding) {
	if !o.HasQuorum {
		f.setAdvice(advice.Hintf("when quorum is back:\n%s", f.Remedy))
	}
}

// leaveToInstaller adapts f's remedy to a cluster that an installer such as k3s manages. If the remedy needs a membership
// change that only the installer may make, the remedy is replaced.
func (o *Observation) leaveToInstaller(f *Finding) {
	if f.Code == finding.QuorumLost && o.IsBusy() { // the remedy is to wait
		return
	}

	if remedy := o.commands.Remedy(f.Code, f.Remedy); remedy.Text != f.Remedy.Text {
		f.setAdvice(remedy)
	}
}

// logAdvice returns the advice to read a member's log, for problems whose cause cannot be seen from outside.
func (o *Observation) logAdvice() advice.Hint {
	return advice.Hintf("to see the cause, run on its host: %s", o.commands.ReadLog())
}
