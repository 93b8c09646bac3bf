//go:build !linux

package file

// actAsOwner does nothing on systems other than Linux.
func actAsOwner(string) (done func()) { return func() {} }
