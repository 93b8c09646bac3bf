package restore

import "os"

// CheckNotAnswering is for tests: the process table of the host is shared with other processes.
var CheckNotAnswering = checkNotAnswering

// WithSync returns options that call fsync to sync a file or a directory.
func WithSync(o Options, fsync func(*os.File) error) Options {
	o.fsync = fsync
	return o
}
