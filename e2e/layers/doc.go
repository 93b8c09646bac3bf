// Package layers tests that every import in the repository follows e2e/layers/layers.md.
package layers
