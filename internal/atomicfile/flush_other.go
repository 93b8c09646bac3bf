//go:build !linux

package atomicfile

import "os"

// StartFlush does nothing on this system. The final fsync writes the whole file.
func StartFlush(*os.File, int64, int64) {}

// FlushPaced does nothing on this system.
func FlushPaced(*os.File, int64, int64) error { return nil }
