// Package guides types the examples of the manual into a shell, against real etcd and real stores, and compares the output.
package guides
