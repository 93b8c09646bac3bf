// Package controlplane tests etcdha from outside on whole control planes: the
// built binary, real components of Kubernetes, manifests and certificates of a
// real kubeadm, and real etcd.
//
// Each host has namespaces of its own, for its network, mounts, processes and
// name, so that its files are where they are in life, 127.0.0.1 is its own, and
// hosts reach each other over a bridge, at addresses that are not routed
// on the Internet (RFC 5737, RFC 6598). The tests themselves are the first process of a
// namespace: when they end, however they end, everything that they started ends.
// That takes root on Linux, and the command ip.
//
// go test starts parallel tests from the last file to the first, so the longest test is in the last one.
//
// A stand-in for kubelet runs the manifests; see kubelet_test.go for what it does
// as kubelet does. It has no container runtime, and does not reboot: a story that depends on those belongs in package nodes.
// `make test-kubernetes` builds what is needed and runs the tests.
package controlplane
