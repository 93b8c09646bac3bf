//go:build !linux

package file

import (
	"errors"
	"os"
)

// renameNew always fails on systems other than Linux.
func renameNew(*os.Root, string, string) error { return errors.ErrUnsupported }
