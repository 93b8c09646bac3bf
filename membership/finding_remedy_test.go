package membership_test

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// managed has the commands of an installer that runs etcd.
var managed = (&installer.Installer{
	RunsEtcd: true, Members: advice.Prose("add a server"), Configure: advice.Prose("edit its file"),
}).Commands()

func TestOnlyACompleteRemedyIsACommand(t *testing.T) {
	const two = "m1 leader\nm2\n"

	for _, test := range []struct {
		members  string
		commands installer.Commands
		want     string
	}{
		{members: two}, // the user has to name a host
		{members: two + "m3 learner", want: "etcdha member promote m3"},
		{members: two + "m3 learner", commands: managed},
		{members: two + "m3 quota=1GiB", want: "etcdha member restart m3 --ssh --set quota-backend-bytes=2147483648"},
		{members: two + "m3 quota=1GiB", commands: managed},
		{members: two + "m3 db=1GiB inuse=1MiB", want: "etcdha member defrag"},
		{members: "m1 db=1GiB inuse=1MiB\nm2 stopped\nm3 stopped"},
	} {
		got := ""
		for _, f := range membership.Findings(lookFrom(t, membershiptest.New(t, test.members)).WithCommands(test.commands)) {
			got += string(f.Command)
		}
		if got != test.want {
			t.Errorf("%q: %q, want %q", test.members, got, test.want)
		}
	}
}

func TestOtherAdviceInPlaceOfRecover(t *testing.T) {
	commands := installer.Commands{}.WithRecover(advice.Prose("wait for the recovery"))

	for _, members := range []string{"m1 leader\nm2\nm3 stopped", "m1\nm2 stopped\nm3 stopped"} {
		remedy := membership.Findings(lookFrom(t, membershiptest.New(t, members)).WithCommands(commands))[0].Remedy.Text
		if !strings.Contains(remedy, "wait for the recovery") || strings.Contains(remedy, installer.Recover.Text) {
			t.Errorf("%q: %s", members, remedy)
		}
	}
}

func TestAlarmHasTheAdviceOfTheInstaller(t *testing.T) {

	for alarm, want := range map[string]string{"nospace db=2GiB": "edit its file", "corrupt": "add a server"} {
		o := lookFrom(t, membershiptest.New(t, "m1 leader\nm2\nm3 "+alarm)).WithCommands(managed)
		if remedy := o.AlarmFinding(o.Alarms[0]).Remedy.Text; !strings.Contains(remedy, want) {
			t.Errorf("%s: %s", alarm, remedy)
		}
	}
}
