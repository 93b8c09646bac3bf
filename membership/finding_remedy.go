package membership

import "github.com/etcdha/etcdha/internal/node/installer"

// WithCommands returns a copy of the observation whose findings advise other commands than those of etcdha,
// as where k3s runs etcd. The copy shares the members.
func (o *Observation) WithCommands(commands installer.Commands) *Observation {
	own := *o
	own.commands = commands
	return &own
}

// setCommand makes one complete command of etcdha the whole remedy.
func (f *Finding) setCommand(command string) { f.Remedy, f.Command = command, command }

// setAdvice sets a remedy that the user has to read before running anything.
func (f *Finding) setAdvice(remedy string) { f.Remedy, f.Command = remedy, "" }

// adviseSettings sets the remedy that restarts the member of a finding with other settings.
func (o *Observation) adviseSettings(f *Finding, settings ...string) {
	f.Remedy = o.commands.Set(f.Member, settings...)
	if !o.commands.IsManaged() {
		f.Command = f.Remedy
	}
}

// needsQuorum postpones the remedy of a finding while the cluster has no quorum.
func (o *Observation) needsQuorum(f *Finding) {
	if !o.HasQuorum {
		f.setAdvice("when quorum is back:\n" + f.Remedy)
	}
}

// leaveToInstaller changes the remedy of a finding if it needs a change of members that only the installer may make.
func (o *Observation) leaveToInstaller(f *Finding) {
	if remedy := o.commands.Remedy(f.Code, f.Remedy); remedy != f.Remedy {
		f.setAdvice(remedy)
	}
}

// readLog ends the remedy for a problem whose cause only the member knows.
func (o *Observation) readLog() string {
	return "to see the cause, run on its host: " + o.commands.ReadLog()
}
