// Package salvage tests salvages against an oracle. Real members are killed under a load like that of Kubernetes, their files are damaged at
// random, and each verdict is compared with what the members had acknowledged.
//
// The seed decides the load and the damage. The pages of a db also depend on when etcd commits, so a failed case keeps its files among the
// artifacts of the test: go test -artifacts.
package salvage
