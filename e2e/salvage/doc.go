// Package salvage tests salvages against an oracle. Real members are killed under a load like that of Kubernetes, their files are damaged
// at random, and each verdict is compared with what the members had acknowledged.
//
// The seed decides the load and the damage. The pages of a db also depend on when etcd commits, so a failed case keeps its files among the
// artifacts of the test: go test -artifacts.
//
// The shares in docs/hosts.md come from clusters of etcd 3.5, 3.6 and 3.7 with about 200 objects. Two thirds have one member, and two
// thirds a purged WAL. Every given directory is damaged, and half of the cases have a backup. These commands print the shares for each
// kind of damage; the last one is for single members with a purged WAL:
//
//	make build tools bin/bbolt
//	go test ./e2e/salvage -run TestVerdicts_long -v -timeout 1h -cases 10000 -compare -seed 8
//	go test ./e2e/salvage -run 'TestVerdicts_long/.*_1_true' -v -cases 1200 -seed 8
package salvage
