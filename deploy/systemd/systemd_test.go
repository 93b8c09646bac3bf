package systemd

import (
	"os"
	"strings"
	"testing"
)

func TestOnlyAnUneditedUnitIsUpdated(t *testing.T) {
	released, err := os.ReadFile("testdata/released.service")
	if err != nil {
		t.Fatal(err)
	}
	const program = `"/opt/my tools/etcdha"`
	old := strings.Replace(string(released), packagedProgram, program, 1)
	if got := Updated(old); got != strings.Replace(Unit, packagedProgram, program, 1) {
		t.Errorf("the released unit became:\n%s", got)
	}
	for _, kept := range []string{"", Unit, old + "Alias=backup.service\n", strings.Replace(old, " daemon ", " daemon --grace=1m ", 1)} {
		if Updated(kept) != kept {
			t.Errorf("this unit was replaced:\n%s", kept)
		}
	}
}
