package runbook_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/pasted"
	"github.com/etcdha/etcdha/restore/runbook"
)

func TestCommandBlocksStopAtTheFirstFailure(t *testing.T) {
	external := stacked()
	external.Stacked, external.Etcd = false, runbook.Unit()
	all := []runbook.Cluster{stacked(), pair(), external}
	for _, row := range installer.Table {
		c := stacked()
		c.Installer = row(t.TempDir(), "unit")
		all = append(all, c)
	}
	for _, c := range all {
		var book strings.Builder
		if err := errors.Join(c.Write(&book), pasted.Check(book.String())); err != nil {
			t.Error(err)
		}
	}
}
