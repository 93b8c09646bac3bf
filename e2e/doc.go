// Package e2e tests etcdha from outside: the built binary against real etcd
// clusters of three versions, each member a process, over mutual TLS.
//
// testdata has scripts that a reader could type. make test leaves out those in
// the folders further and long. See script_test.go for the commands that they
// have besides etcdha, etcdctl and etcdutl. What needs more than a script is a
// Go test in the folder of its subject: backup, capture, restore, members,
// daemon or deploy. They share the package e2etest.
package e2e
