package kubeprocess

import (
	"path/filepath"
	"strings"

	"github.com/etcdha/etcdha/internal/textfile"
)

// Find returns the id of a process whose command line is a wanted one, or "". On systems without /proc it finds
// none.
func Find(proc string, wanted func(args []string) bool) string {
	lines, _ := filepath.Glob(filepath.Join(proc, "[0-9]*", "cmdline"))
	for _, file := range lines {
		data, err := textfile.Read(file)
		if err != nil {
			continue // it has ended
		}
		if wanted(strings.Split(string(data), "\x00")) {
			return filepath.Base(filepath.Dir(file))
		}
	}
	return ""
}
