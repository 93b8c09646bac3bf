// Package promises checks that each promise in promises.md has a test.
package promises
