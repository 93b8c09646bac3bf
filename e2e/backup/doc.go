// Package backup tests saving, copying and pruning with the built binary: each kind of store, each version of etcd,
// commands that are killed, secrets, and the stores of released versions.
package backup
