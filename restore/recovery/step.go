package recovery

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Kind is what a step does.
type Kind string

// Kinds of step.
const (
	Renew          Kind = "renew the certificates"
	Certify        Kind = "write the certificates"
	SetUpEtcd      Kind = "write the manifest of etcd"
	SetUpAPIServer Kind = "write the manifests of kube-apiserver"
	StopAPIServer  Kind = "stop kube-apiserver"
	StopEtcd       Kind = "stop etcd"
	Readdress      Kind = "write the new addresses into settings and certificates"
	StopBoth       Kind = "stop kube-apiserver and etcd"
	StartBoth      Kind = "start etcd and kube-apiserver"
	Restore        Kind = "restore the data"
	StartEtcd      Kind = "start etcd"
	StartEvents    Kind = "start the etcd for events"
	ClearEvents    Kind = "start the etcd for events without its data"
	Repoint        Kind = "give the member the peer URL of its host"
	Remove         Kind = "remove lost members"
	Resume         Kind = "start etcd with its data"
	Rejoin         Kind = "start etcd, or join anew if its data do not let it start"
	Join           Kind = "join the cluster, and get its data"
	StartAPIServer Kind = "start kube-apiserver"
	Mark           Kind = "label and taint the node"
	Rotate         Kind = "let kubelet renew its certificate"
	Rewire         Kind = "let kube-apiserver use all members"
	Save           Kind = "take a backup"
	SavePresent    Kind = "take a backup of the present"
	Preview        Kind = "compare with the present"
	Compare        Kind = "compare with the old backup"

	// The following kinds only wait, and have no commands.
	AwaitEtcd      Kind = "wait for etcd"
	AwaitAPIServer Kind = "wait for kube-apiserver"
)

// parts returns the individual kinds that a combined kind consists of, or else k itself.
func (k Kind) parts() []Kind {
	switch k {
	case StopBoth:
		return []Kind{StopAPIServer, StopEtcd}
	case StartBoth:
		return []Kind{StartEtcd, StartAPIServer}
	default:
		return []Kind{k}
	}
}

// A Step is one action of a recovery. It runs on all of its hosts concurrently.
type Step struct {
	Kind
	On       []*Host
	Commands func(*Host) []remote.Command

	// From names the source of the data for a [Restore]. It is "" for other steps.
	From string

	removes []dbfile.Member

	// lackedKeys describes missing encryption keys that may prevent kube-apiserver from becoming ready.
	lackedKeys error
}

// Causes returns the known reasons why the step is still waiting for a host.
func (s *Step) Causes(h *Host) (causes []string) {
	if s.Kind == AwaitAPIServer && h.APIServer.Unready != "" {
		causes = append(causes, h.APIServer.Unready)
	}
	if s.lackedKeys != nil {
		causes = append(causes, strings.Split(s.lackedKeys.Error(), "\n")...)
	}
	return causes
}

// newStep returns a step, or nil if it has no hosts.
func newStep(k Kind, on []*Host, commands func(*Host) []remote.Command) *Step {
	if len(on) == 0 {
		return nil
	}
	return &Step{Kind: k, On: on, Commands: commands}
}

// Label returns the step's hosts and action, such as "cp1, cp2: stop etcd".
func (s *Step) Label() string { return s.Hosts() + ": " + string(s.Kind) }

// Hosts returns the names of the step's hosts, such as "cp1, cp2".
func (s *Step) Hosts() string { return names(s.On) }

// Action returns what the step does. For a restore, it includes the source of the data.
func (s *Step) Action() string {
	if s.From == "" {
		return string(s.Kind)
	}
	return string(s.Kind) + " from " + s.From
}

// NeedsStore reports whether the commands need the store and its keys.
func (k Kind) NeedsStore() bool {
	return slices.Contains([]Kind{Certify, Restore, Save, SavePresent, Preview, Compare}, k)
}

// Limit returns how long a step may take with a db of this many bytes. It allows for overloaded hosts, and for a link of 30 Mbit/s.
func (k Kind) Limit(size int64) time.Duration {
	transfer := time.Duration(size>>30) * 5 * time.Minute
	switch k {
	case AwaitEtcd:
		return 3*time.Minute + transfer
	case AwaitAPIServer:
		return 7*time.Minute + transfer
	default:
		// This limit is only a safety net. The step's commands have their own timeouts, which give better error messages.
		return 15*time.Minute + transfer
	}
}

// timedOut returns the error of a wait that has reached its limit.
func (s *Step) timedOut(limit time.Duration) error {
	err := fmt.Errorf("%s: still not serving requests after %s", s.Label(), limit)
	for _, h := range s.On {
		for _, cause := range s.Causes(h) {
			err = fmt.Errorf("%w\n  %s: %s", err, h.Name, cause)
		}
	}

	if s.lackedKeys != nil {
		return fail.WithHint(err, "%s\nthen run %s there, and repeat the command",
			fail.Hint(s.lackedKeys), advice.Command("etcdha host restart apiserver"))
	}
	return err
}
