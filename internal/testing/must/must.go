// Package must panics on an error. It is for the set-up of a test, in code that has no [testing.T] or runs in another goroutine.
// The checks of a test use package expect.
package must

// Do panics unless err is nil.
func Do(err error) {
	if err != nil {
		panic(err)
	}
}

// Get returns value, and panics unless err is nil.
func Get[T any](value T, err error) T {
	Do(err)
	return value
}
