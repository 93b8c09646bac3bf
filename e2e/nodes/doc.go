//go:build linux

// Package nodes tests etcdha on real kubeadm nodes, with systemd, containerd and kubelet. Each story has a lab of its own; see
// package lab. `make test-nodes` builds what is needed and runs the stories, as root.
//
// # Random tests
//
// Run `make lab-programs` before the commands below.
//
// TestRandomDisasters damages hosts that run real etcd, and then recovers them. It plays each seed twice. The second time, an operator
// first makes other attempts, such as a restore by hand. Pass -only-attempts to play only this second form. This plays 500 seeds:
//
//	go test ./e2e/nodes -run TestRandomDisasters -timeout 4h -sites 4 -disasters 500 -first-disaster 100
//
// TestRandomLives installs etcdha as in the tutorial. It then simulates events such as a reboot, a key change or the loss of all
// control-plane nodes. -life-sequels sets the probability that a disaster follows an event at once. With -lose-active, each node that
// dies runs the active daemon. The first command plays each kind of event. The second plays chosen events, where + adds a disaster:
//
//	go test ./e2e/nodes -run TestRandomLives -timeout 2h -life-events 0 -first-life 3
//	go test ./e2e/nodes -run TestRandomLives -timeout 1h -life-script 'partition,upgrade+lost data'
//
// # Ways to run etcd
//
// testdata/forms has setups from public guides. For each setup, a test runs these steps without a pause: a save, init, a new member,
// new settings, a replacement, the loss of all data directories, and one recover. After each step, status must report no danger.
// At the end, etcdctl must show the same members and keys as before the loss. A client writes all the time, and may lose the writes of
// two capture intervals. -loss-seed changes the moment of the loss. The gate runs two setups, and `make test-nodes STORY=Forms` runs all.
//
// Further setups are generated, so that every pair of values from ten dimensions occurs in some setup. To test another way to run etcd,
// add a value to dimensions in forms_pairs_test.go.
package nodes
