package initcmd

import (
	"cmp"
	"context"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/hostservice"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

// This file prints the steps that follow init, in the same order as docs/tutorial.md.

const guardMember advice.Command = "etcdha member guard"

// initHosts returns the command that sets up a comma-separated list of hosts.
func initHosts(hosts string) advice.Command {
	return advice.Command("etcdha init --hosts " + text.Quote(hosts))
}

func needsGuard() bool {
	setup := etcdflags.OfHost("/")
	return host.NeedsGuard(setup) && host.CheckManageable(setup) == nil
}

func (s *setup) warnOfGuard() {
	detail := advice.Prose("is missing: if this host's etcd loses its data, it could start a new, empty cluster")
	// init ends with advice on this problem, but only for the host on which the user ran init. If this host is being set up
	// from another host, the warning itself must therefore name the fix.
	if s.step == stepJoin {
		detail = advice.Hintf("%s; to prevent that, run there: %s", detail, guardMember)
	}
	console.PrintWarning(s.out, "guard", detail)
}

// warnOfPostponedAudit warns if a control plane has grown large enough for the audit, and nothing has scheduled that job.
func (s *setup) warnOfPostponedAudit(f *config.File, countMembers func(config.Cluster) int) {
	if !hostservice.HasPostponedAudit(s.config) {
		return
	}

	for _, c := range f.Clusters {
		if c.Name == f.HostCluster && countMembers(c) >= provision.AuditedNodes {
			console.PrintWarning(s.out, "audit",
				advice.Hintf("is not scheduled: remove the # before audit: in %s, and repeat this command", s.config))
		}
	}
}

func (s *setup) printReminders(f *config.File) {
	if len(pingURLs(f)) == 0 {
		console.Printf(s.out,
			"\nIf all daemons are down, no webhook is called. To be alerted anyway, use a dead man's switch: set a job's pingUrlFile in %s.\n",
			s.config)
	}
	if s.hasRecoveryKey(f) {
		console.Printf(s.out,
			"\nSave %s in your password manager, then delete it from this host. If all nodes are lost, only that key can decrypt the backups.\n",
			s.recoveryKey)
	}
}

// printNext prints the remaining steps. If the guard is missing, its line comes last.
func (s *setup) printNext(ctx context.Context, f *config.File) error {
	isUnguarded := s.hasUnguardedHost || needsGuard()

	switch {
	case s.print == printValues:
		if err := s.printValues(f); err != nil {
			return err
		}
		s.printLaterGuard(isUnguarded)
	case !s.wantsService():
		console.PrintNext(s.out, advice.Commandf("etcdha daemon --config %s", text.Quote(s.config)))
		s.printLaterGuard(isUnguarded)
	case len(s.namedHosts()) > 0:
		s.printLastSteps(isUnguarded)
	case len(f.Clusters) == 1 && f.Clusters[0].IsOffline(): // without etcd, several daemons could not hold an election
		s.printStart(nil, hostservice.IsUp(ctx), isUnguarded)
	default:
		others := otherHosts(ctx, f)
		// No other hosts were found. There may still be some: if etcd is external, its member list does not show the
		// control-plane nodes.
		if len(others) == 0 {
			console.Printf(s.out, "\nIf there are more control-plane nodes, list them in: %s\n", hostservice.JoinCommand)
		}
		s.printStart(others, hostservice.IsUp(ctx), isUnguarded)
	}
	return nil
}

// printStart prints the command that starts the service on all nodes, or the last steps if nothing is left to start.
func (s *setup) printStart(others []string, isRunningLocally, isUnguarded bool) {
	if isRunningLocally && len(others) == 0 {
		s.printLastSteps(isUnguarded)
		return
	}

	purpose := "To start the service here"
	if len(others) > 0 {
		purpose += " and set up the other nodes over ssh"
	}

	hosts := cmp.Or(strings.Join(others, ","), "localhost")
	console.PrintThen(s.out, purpose+":", initHosts(hosts))
	s.printLaterGuard(isUnguarded)
}

// printLaterGuard prints the guard as the step after the next one.
func (s *setup) printLaterGuard(isUnguarded bool) {
	if isUnguarded {
		console.Printf(s.out, "\nThen guard etcd against an empty disk. With etcdha installed, run on each node in turn:\n      %s\n",
			guardMember)
	}
}

// printLastSteps prints what the user should do after "init --hosts". The guard is the next step only now, because it needs etcdha to be
// installed on every node.
func (s *setup) printLastSteps(isUnguarded bool) {
	if !isUnguarded {
		console.PrintNext(s.out, "etcdha status")
		return
	}

	console.PrintThen(s.out, "To guard etcd against an empty disk, run on each node in turn:", guardMember)
}
