//go:build !linux

package restore

// overridesPermissions reports whether root may use the files of other users.
func overridesPermissions() bool { return true }
