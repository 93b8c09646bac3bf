// Package operands tests that every condition in the repository has at most three operands.
//
// golangci-lint can count operands only with ruleguard, which every module would have to require.
package operands
