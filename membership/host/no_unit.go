package host

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/user"
	"path"
	"regexp"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/quorum"
)

// CheckHasUnit returns an error if the host has neither a systemd unit nor a static pod manifest for etcd. If the member
// was started by hand, the error's hint lists the commands that restart the member under a new systemd unit.
func CheckHasUnit(ctx context.Context, member datadir.Owner) error {
	if setup := etcdflags.OfHost("/"); setup.Path != "" || setup.Unknown != nil {
		return setup.Unknown
	}

	pid := Process(member.Cluster, quorum.ID(member.Member))
	p, err := readEtcdProcess(pid)
	if err != nil || !p.canMoveToUnit(ctx) {
		return fail.WithHint(fail.Unsafef("found no systemd unit or static pod of etcd that etcdha can use"),
			"change and restart the member with the tool that starts it; docs/hosts.md lists the setups that etcdha reads")
	}

	return fail.WithHint(fail.Unsafef("etcd (process %d) has no systemd unit, so etcdha could not start it again", pid),
		"the lines below restart it in a unit, with the same settings and data. Run them as root on that host, on one member at a time.\n"+
			"First disable any script or supervisor that starts etcd. Afterwards, repeat the command.\n%s",
		advice.Commandf("%s &&\n%s", p.writeUnitScript(UnitFile, "/etc/etcd.service.env"), p.restartCommand()))
}

// An etcdProcess holds the properties of a running etcd that a systemd unit must reproduce.
type etcdProcess struct {
	procfs.Proc
	program, workDir  string
	user, group       string
	args, environment []string
}

func readEtcdProcess(pid int) (*etcdProcess, error) {
	proc, err := procfs.NewProc(pid)
	if err != nil {
		return nil, err
	}

	program, programErr := proc.Executable()
	workDir, dirErr := proc.Cwd()
	args, argsErr := proc.CmdLine()
	environment, environmentErr := proc.Environ()
	status, statusErr := proc.NewStatus()
	if err := cmp.Or(programErr, dirErr, argsErr, environmentErr, statusErr); err != nil {
		return nil, err
	}

	p := &etcdProcess{Proc: proc, program: program, workDir: workDir, args: args, environment: environment}
	// Index 1 holds the effective user and group IDs.
	p.user = fmt.Sprint(status.UIDs[1])
	p.group = fmt.Sprint(status.GIDs[1])
	if u, err := user.LookupId(p.user); err == nil {
		p.user = u.Username
	}
	if g, err := user.LookupGroupId(p.group); err == nil {
		p.group = g.Name
	}
	return p, nil
}

// canMoveToUnit reports whether a new systemd unit could run the process. It returns false for a process that already
// is a service, or that runs in a container.
func (p *etcdProcess) canMoveToUnit(ctx context.Context) bool {
	ourRoot, _ := os.Stat("/") // if a Stat fails, its result is nil, and os.SameFile below returns false
	itsRoot, _ := os.Stat(fmt.Sprintf("/proc/%d/root", p.PID))
	isPlainEtcd := os.SameFile(ourRoot, itsRoot) && path.Base(p.program) == "etcd"

	if !isPlainEtcd || etcdflags.UnitOf(p.Proc) != "" {
		return false
	}

	// WorkingDirectory= does not support quoting, so a line break in the path would inject another setting.
	fitsInLine := text.Line(p.workDir) == p.workDir && !strings.Contains(p.workDir, `\`)
	return fitsInLine && properties(ctx, "etcd")["LoadState"] == "not-found"
}

var (
	// bootstrapSetting matches the flags and environment variables that are left out of the generated systemd unit. A member
	// no longer needs them once it has data. The pattern covers every etcd flag that can hold a secret. It also covers
	// --force-new-cluster, which would remove the other members from the cluster when the unit starts.
	bootstrapSetting = regexp.MustCompile(`(?i)^(ETCD_)?(discovery($|.[^s])|initial.cluster.token|force.new.cluster)`)

	// etcdVariable matches the names of the variables that configure etcd or its runtime.
	etcdVariable = regexp.MustCompile(`^(ETCD_\w+|GO(MAXPROCS|GC|MEMLIMIT|DEBUG))$`)
)

// writeUnitScript returns shell commands that create a systemd unit for the process. The commands still work if their lines
// are indented.
//
// The process's environment variables can hold secrets, so their values do not appear in the commands. Instead, the commands
// copy the values from /proc into environmentFile, which only root can read.
func (p *etcdProcess) writeUnitScript(unitFile, environmentFile string) string {
	var script strings.Builder
	unit := []string{"[Unit]", "Description=etcd", "Wants=network-online.target", "After=network-online.target", "[Service]"}

	if names := p.variableNames(); len(names) > 0 {
		fmt.Fprintf(&script, "(umask 077; grep -zE '^(%s)=' /proc/%d/environ | tr '\\0' '\\n' >%s) &&\n",
			strings.Join(names, "|"), p.PID, environmentFile)
		unit = append(unit, "EnvironmentFile="+environmentFile)
	}
	unit = append(unit,
		"User="+p.user, "Group="+p.group, "WorkingDirectory="+strings.ReplaceAll(p.workDir, "%", "%%"), "ExecStart="+p.commandLine(),
		"Type=notify", "Restart=always", "RestartSec=5", "LimitNOFILE=65536", "[Install]", "WantedBy=multi-user.target")

	script.WriteString("printf '%s\\n' \\\n")
	for _, line := range unit {
		script.WriteString("  " + text.Quote(line) + " \\\n")
	}
	return script.String() + "  >" + unitFile
}

// restartCommand returns a shell command that ends the process, and starts the unit in its place.
func (p *etcdProcess) restartCommand() advice.Command {
	return advice.Commandf("systemctl enable etcd && kill %d && timeout 60 tail --pid=%[1]d -f /dev/null && systemctl start etcd", p.PID)
}

func (p *etcdProcess) commandLine() string {
	words := []string{systemdunit.Quote(p.program)}
	for name, value := range etcdflags.Each(p.args) {
		if !bootstrapSetting.MatchString(name) {
			words = append(words, systemdunit.Quote("--"+name+"="+value))
		}
	}
	return strings.Join(words, " ")
}

func (p *etcdProcess) variableNames() (names []string) {
	for _, variable := range p.environment {
		name, _, _ := strings.Cut(variable, "=")
		if etcdVariable.MatchString(name) && !bootstrapSetting.MatchString(name) {
			names = append(names, name)
		}
	}
	return names
}
