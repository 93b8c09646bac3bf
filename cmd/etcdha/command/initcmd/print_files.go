package initcmd

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/membership/host"
)

// keptFilesValue returns the Helm value keptFiles as YAML, or "". The chart needs this list because it cannot inspect a
// node, and knows only the default directories.
func keptFilesValue(f *config.File) (string, error) {
	var words []string
	for _, c := range f.Clusters {
		words = append(words, c.WithFiles...)
	}
	words = slices.DeleteFunc(words, func(entry string) bool { return entry != kubeadm.Word && !installer.IsWord(entry) })

	names, _, err := host.KeptFiles(words)
	if err != nil || len(names) == 0 {
		return "", err
	}
	if i := etcdflags.OfHost("/").Installer; i != nil {
		names = slices.Concat(names, i.Server.UnitFiles)
	}

	var items []string
	for _, name := range names {
		// Skip a file that cannot be resolved, because a systemd unit can name files that do not exist.
		if target, err := filepath.EvalSymlinks(name); err == nil {
			items = append(items, fmt.Sprintf("- %q\n", name), fmt.Sprintf("- %q\n", target))
		}
	}

	slices.Sort(items)
	return "keptFiles:\n" + strings.Join(slices.Compact(items), ""), nil
}
