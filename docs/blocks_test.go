package docs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/pasted"
)

func TestBlocksStopAtAFailure(t *testing.T) {
	for _, pattern := range []string{"*.md", "../*.md"} {
		pages, err := filepath.Glob(pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("no pages match %s: %v", pattern, err)
		}
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err == nil {
				err = pasted.Check(string(text))
			}
			if err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
}
