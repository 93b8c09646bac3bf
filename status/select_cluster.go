package status

import (
	"regexp"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/shell"
	"github.com/etcdha/etcdha/internal/text"
)

// selectors has the commands that need to be told their cluster, and how each one is told. The first match applies.
//
// --config is needed even for the default file: without it, a command on members prefers the etcd of its own host.
var selectors = []struct {
	command                   *regexp.Regexp
	config, cluster, variable bool
}{
	// member guard acts on the member of its host.
	{command: commandNamed(`member guard|audit explain`)},

	// These commands cover all clusters.
	{command: commandNamed(`status|daemon check`), config: true},

	// recover checks whether its host belongs to the cluster only if it finds the file by itself.
	{command: commandNamed(`recover`), cluster: true},

	// These commands lack --cluster, or have etcdctl's switch of that name.
	{command: commandNamed(`compact|defrag|(alarm|endpoint) \w+|member (defrag|list|move-leader|what-if)`), config: true, variable: true},

	{command: commandNamed(`init --add-store URL`), config: true, cluster: true},
	{command: commandNamed(`audit|topology|daemon --once [\w-]+|(member|restore|snapshot|storage) [\w-]+`), config: true, cluster: true},
}

func commandNamed(commands string) *regexp.Regexp { return regexp.MustCompile(`^(` + commands + `)\b`) }

// ForCluster makes the etcdha commands in a hint select one of the clusters in a configuration file.
//
// isNamed is true if the user has named the file, so that a command would not find it by itself.
func ForCluster(hint advice.Hint, file, cluster string, isNamed bool) advice.Hint {
	return hint.Edit(func(c advice.Command) advice.Command {
		return shell.EditCalls(c, func(call *shell.Call) { selectCluster(call, file, cluster, isNamed) })
	})
}

// selectCluster adds the selection of the cluster after the name of the command.
func selectCluster(call *shell.Call, file, cluster string, isNamed bool) {
	for _, s := range selectors {
		name := s.command.FindString(call.Args)
		if name == "" {
			continue
		}

		flags := ""
		needsFile := s.config || s.cluster && isNamed
		if needsFile && !call.HasFlag("config") {
			flags += " --config " + text.Quote(file)
		}
		if s.cluster && !call.HasFlag("cluster") {
			flags += " --cluster " + text.Quote(cluster)
		}
		if s.variable {
			call.Variables = "ETCDHA_CLUSTER=" + text.Quote(cluster) + " "
		}
		call.Args = name + flags + call.Args[len(name):]
		return
	}
}
