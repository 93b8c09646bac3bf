//go:build !linux

package file

// actAsOwner is supported only on Linux.
func actAsOwner(string) (done func()) { return func() {} }
