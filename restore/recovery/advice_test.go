package recovery

import (
	"encoding/json"
	"testing"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestTheReportOfAHostKeepsItsCommands(t *testing.T) {
	hint := advice.Hintf("to use it, first run: %s", advice.Command("etcdha snapshot accept ID"))
	backup := &Backup{Alternatives: []Alternative{{Detail: hint.Text, Commands: hint.Commands}}}
	data, err := json.Marshal(Host{Backup: backup, BackupHint: hint.Text, BackupCommands: hint.Commands})
	expect.NoError(t, err)

	var h Host
	expect.NoError(t, json.Unmarshal(data, &h))
	expect.Equal(t, "hint", h.BackupAdvice(), hint)
	expect.Equal(t, "alternative", h.Backup.Alternatives[0].Advice(), hint)
}
