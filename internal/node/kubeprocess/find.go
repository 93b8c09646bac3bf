package kubeprocess

import (
	"path/filepath"
	"strings"

	"github.com/etcdha/etcdha/internal/textfile"
)

// Find returns the id of a process whose command line satisfies wanted, or "". On systems without /proc, it always returns "".
func Find(proc string, wanted func(args []string) bool) string {
	lines, _ := filepath.Glob(filepath.Join(proc, "[0-9]*", "cmdline"))
	for _, file := range lines {
		data, err := textfile.Read(file)
		if err != nil {
			continue // the process has exited
		}
		if wanted(strings.Split(string(data), "\x00")) {
			return filepath.Base(filepath.Dir(file))
		}
	}
	return ""
}
