// Package capture tests the log of changes with the built binary: every captured revision can be restored, whatever
// fails meanwhile, and a standby follows the log.
package capture
