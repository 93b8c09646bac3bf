package apiservercmd

import (
	"context"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/host"
)

// AfterRestore returns advice to print after a restore. The advice says whether this host's kube-apiserver uses the
// current members, and how to check the other apiservers.
func AfterRestore(ctx context.Context, c *cmdline.Call, etcd option.Connection) advice.Hint {
	const show advice.Command = "etcdha apiserver show"
	others := advice.Hintf("check that each kube-apiserver uses the current etcd members. On each host, run:\n    %s", show)

	name, err := findFile(&cmdline.Call{Line: cmdline.Line{Name: string(show)}, Console: c.Console}, "")
	if err != nil {
		return others
	}
	f, err := host.ReadServers(name)
	if err != nil {
		return others
	}

	shown, err := (&showOptions{etcd: etcd}).observe(ctx, c, f)
	switch {
	case err != nil || shown.Members == nil || !shown.Members.Trouble.IsZero():
		return others
	case shown.Members.InStep:
		return advice.Hintf("kube-apiserver on this host has the right etcd servers; %s", others)
	}
	return advice.Hintf("kube-apiserver on this host must be switched to %s:\n    %s\n- %s",
		text.Line(strings.Join(shown.Members.Servers, ",")), advice.Command("etcdha apiserver rewire --from-members"), others)
}
