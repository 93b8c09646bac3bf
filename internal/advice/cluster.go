package advice

import (
	"regexp"
	"strings"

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
	{command: named(`member guard|audit explain`)},

	// These commands cover all clusters.
	{command: named(`status|daemon check`), config: true},

	// recover checks whether its host belongs to the cluster only if it finds the file by itself.
	{command: named(`recover`), cluster: true},

	// These commands lack --cluster, or have etcdctl's switch of that name.
	{command: named(`compact|defrag|(alarm|endpoint) \w+|member (defrag|list|move-leader|what-if)`), config: true, variable: true},

	{command: named(`init --add-store URL`), config: true, cluster: true},
	{command: named(`audit|topology|daemon --once [\w-]+|(member|restore|snapshot|storage) [\w-]+`), config: true, cluster: true},
}

func named(commands string) *regexp.Regexp { return regexp.MustCompile(`^(` + commands + `)\b`) }

// ForCluster makes the etcdha commands in a hint select one of the clusters in a configuration file.
//
// isNamed is true if the user has named the file, so that a command would not find it by itself.
//
// The flags go directly after a command's name, because it is hard to tell where a command ends inside a sentence.
func ForCluster(hint, file, cluster string, isNamed bool) string {
	parts := strings.Split(hint, program)
	for i := 1; i < len(parts); i++ {
		parts[i] = selectCluster(parts[i], file, cluster, isNamed)
	}
	return strings.Join(parts, "")
}

const program = "etcdha "

// selectCluster takes the text that follows the program's name, and returns it with that name and the selection of the cluster.
func selectCluster(rest, file, cluster string, isNamed bool) string {
	for _, s := range selectors {
		name := s.command.FindString(rest)
		if name == "" {
			continue
		}

		line, _, _ := strings.Cut(rest, "\n")
		command := program + name
		needsFile := s.config || s.cluster && isNamed
		if needsFile && !strings.Contains(line, " --config ") {
			command += " --config " + text.Quote(file)
		}
		if s.cluster && !strings.Contains(line, " --cluster ") {
			command += " --cluster " + text.Quote(cluster)
		}
		if s.variable {
			command = "ETCDHA_CLUSTER=" + text.Quote(cluster) + " " + command
		}
		return command + rest[len(name):]
	}
	return program + rest
}
