package recovercmd

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/recovery"
)

func TestCommandForASkippedBackupRepeatsTheStoreFlag(t *testing.T) {
	var screen strings.Builder
	c := &cmdline.Call{Commands: map[string]cmdline.Takes{"snapshot get": {Store: true}, "recover": {Store: true}}}
	c.Stdout, c.Flags, c.Typed = &screen, []string{"store"}, map[string][]string{"store": {"/backups"}}
	c.DryRun = true

	v := new(recovery.View)
	const use = "etcdha snapshot get ID backup.db && etcdha recover backup.db"
	other := recovery.Alternative{Detail: use, Commands: []advice.Command{use}}
	v.Backup = &recovery.Backup{Alternatives: []recovery.Alternative{other}}
	v.Hosts = []*recovery.Host{{Backup: v.Backup}}
	printStores(c, v, 1)

	expect.Contains(t, screen.String(), "etcdha snapshot get --store /backups ID backup.db && etcdha recover backup.db")
}
