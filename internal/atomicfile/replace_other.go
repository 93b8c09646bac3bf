//go:build !linux

package atomicfile

import "os"

// keepExtended does nothing: control planes run on Linux.
func keepExtended(*os.File, string) error { return nil }
