package command

import (
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A command that is renamed would silently lose its patience.
func TestPatientCommandsExist(t *testing.T) {
	for _, name := range slices.Concat(services, startersOfMembers) {
		command := &cli.Command{Subcommands: commands()}
		for word := range strings.FieldsSeq(name) {
			if command = command.Command(word); command == nil {
				t.Fatalf("%q is not a command", name)
			}
		}
	}
}

func TestPolicyOf(t *testing.T) {
	for command, want := range map[string][2]bool{
		"member list": {true, true}, "daemon check": {true, true},
		"recover": {false, true}, "member replace": {false, true}, "recover look": {false, true},
		"daemon": {false, false}, "restore follow": {false, false},
	} {
		p := policyOf(command, true)
		expect.Equal(t, command+" remembers silent members", p.Members != nil, want[0])
		expect.Equal(t, command+" gives up on a silent bucket", p.Buckets != nil, want[1])
	}
}

func TestOnlyAnUnattendedSaveKeepsTrying(t *testing.T) {
	expect.Equal(t, "a save from cron", policyOf("snapshot save", false).KeepsTrying, true)
	expect.Equal(t, "a save by hand", policyOf("snapshot save", true).KeepsTrying, false)
	expect.Equal(t, "a restore over ssh", policyOf("restore", false).KeepsTrying, false)
}
