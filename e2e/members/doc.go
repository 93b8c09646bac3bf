// Package members tests the commands for members with the built binary, on real clusters whose members and links fail.
// The soak of the daemon is here too, because it needs the same hosts and failures.
package members
