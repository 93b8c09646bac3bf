//go:build !linux

package mountpoint

// readTableOf returns an empty table, because only Linux gives a process its own mounts.
func readTableOf(string) table { return nil }
