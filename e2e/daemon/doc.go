// Package daemon tests the daemon as a process: elections, signals, the loss of quorum or of all data, its page, its
// metrics and its notifications.
package daemon
