package command

import (
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/silence"
)

// services lists the commands that run unattended. They give each connection its full timeout, and use all attempts.
var services = []string{"daemon", "snapshot capture", "restore follow", "apiserver follow"}

// startersOfMembers lists the commands and groups that start etcd or an apiserver. Silence is normal while they wait for that.
var startersOfMembers = []string{
	"demo", "init", "recover", "host", "restore rehearse",
	"member add", "member apply", "member guard", "member join", "member replace", "member restart", "member step",
	"apiserver rewire", "apiserver rollback",
}

const (
	// memberMemory is how long a command remembers a silent member. It covers a command that only reads. A change that takes
	// longer, or waits at a prompt, gives the member a new timeout.
	memberMemory = 30 * time.Second

	// bucketMemory is how long a command remembers a silent bucket. It is much longer than the wait for one.
	bucketMemory = 2 * time.Minute
)

// limitWaits gives a command its [silence.Policy].
func limitWaits(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		policy := policyOf(strings.TrimPrefix(c.Command.HelpName, "etcdha "), console.CanAsk())
		policy.Log = cmdline.NewLog(c)
		c.Context = silence.With(c.Context, policy)
		return action(c)
	}
}

// policyOf returns how a command, such as "member list", waits for silent hosts.
func policyOf(command string, hasTerminal bool) (p silence.Policy) {
	if slices.Contains(services, command) {
		return p
	}
	p.Buckets = silence.NewMemory(cmdline.Now, bucketMemory)
	p.KeepsTrying = command == "snapshot save" && !hasTerminal // a passing trouble must not cost a crontab its backup

	group, _, _ := strings.Cut(command, " ")
	if !slices.Contains(startersOfMembers, command) && !slices.Contains(startersOfMembers, group) {
		p.Members = silence.NewMemory(cmdline.Now, memberMemory)
	}
	return p
}
