package systemd

import (
	"os"
	"strings"
	"testing"
)

func TestOnlyAnUneditedUnitIsUpdated(t *testing.T) {
	for _, name := range []string{"etcdha.service", "etcdha-7ea32ac5.service", "etcdha-fd3e7400.service"} {
		t.Run(name, func(t *testing.T) { checkUpdate(t, "../../e2e/testdata/released/"+name) })
	}
}

func checkUpdate(t *testing.T, file string) {
	released, err := os.ReadFile(file)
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
