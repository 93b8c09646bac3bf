package mountpoint

import (
	"os"
	"path/filepath"

	"github.com/moby/sys/mountinfo"
)

// readTableOf returns the mount table of a process, given its directory in /proc. The table is empty after an error.
func readTableOf(process string) table {
	f, err := os.Open(filepath.Join(process, "mountinfo"))
	if err != nil {
		return nil
	}
	defer f.Close()

	mounts, _ := mountinfo.GetMountsFromReader(f, nil)
	return mounts
}
