// Package layers tests that every import in the repository follows hack/layers/layers.md.
package layers
