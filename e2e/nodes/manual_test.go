//go:build linux

package nodes

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

// blocks returns the blocks of commands under a heading of a page in docs.
func blocks(t *testing.T, page, heading string) []string {
	t.Helper()
	return blocksIn(t, page, heading, "sh")
}

// blocksIn returns the blocks in a language, such as yaml.
func blocksIn(t *testing.T, page, heading, language string) []string {
	t.Helper()
	found, err := manual.Blocks("docs/"+page, heading, language)
	expect.NoError(t, err)
	return found
}
