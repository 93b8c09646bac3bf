//go:build linux

// Package nodes tests etcdha on real kubeadm nodes, with systemd, containerd and kubelet. Each story has a lab of its own; see
// package lab. `make test-nodes` builds what is needed and runs the stories, as root.
package nodes
