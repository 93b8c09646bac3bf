package provision

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
)

// These hidden steps of etcdha init copy the service from one host to another.
const (
	// PackStep prints the service's configuration and secrets.
	PackStep = "pack"

	// JoinStep sets up the service from the file that InstallationVariable names.
	JoinStep             = "join"
	InstallationVariable = "ETCDHA_SENT_INSTALLATION"
)

// joinServiceLimit allows two hours for the first backup and its rehearsal, and ten minutes for systemd.
const joinServiceLimit = 2*time.Hour + 10*time.Minute

// JoinService returns the request that sets up the service from the output of [PackStep].
func JoinService(installation []byte) remote.Request {
	return remote.Request{
		Commands:    []remote.Command{{Args: []string{"etcdha", "init", "--step", JoinStep}}},
		Environment: remote.Environment{Files: map[string][]byte{InstallationVariable: installation}},
		Limit:       joinServiceLimit,
	}
}

// CheckHostName returns an error if a host cannot run a copy of the service, because one of the other hosts has its host name. label
// identifies the host in the message.
func CheckHostName(label, name string, others []string) error {
	if !slices.Contains(others, name) {
		return nil
	}
	return fail.WithHint(fail.Unsafef("%s has the host name %s, as another host has, so their daemons would count as one", label, name),
		"give it a name of its own; run there: %s", advice.Command("hostnamectl set-hostname NAME"))
}
