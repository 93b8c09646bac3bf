package provision

import (
	"encoding/json"
	"testing"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestResultsKeepTheirCommands(t *testing.T) {
	first := advice.Hintf("run there: %s", advice.Command("systemctl enable kubelet"))
	second := advice.Hintf("then: %s", advice.Command("systemctl restart k3s"))

	var sent, got struct {
		Plan SetupPlan
		Etcd Etcd
	}
	sent.Plan = SetupPlan{NotAtBoot: first.Text, Commands: first.Commands}
	sent.Etcd = Etcd{Warning: first.Text, WarningCommands: first.Commands, Configure: second.Text, ConfigureCommands: second.Commands}
	data, err := json.Marshal(sent)
	expect.NoError(t, err)

	expect.NoError(t, json.Unmarshal(data, &got))
	expect.Equal(t, "not at boot", got.Plan.Advice(), first)
	expect.Equal(t, "warning", got.Etcd.WarningAdvice(), first)
	expect.Equal(t, "configure", got.Etcd.ConfigureAdvice(), second)
}
