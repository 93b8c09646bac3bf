package payload

import "testing"

func TestEachBuiltInTemplateIsListedAndValid(t *testing.T) {
	files, err := builtIn.ReadDir(".")
	if err != nil || len(files) != len(Names) {
		t.Errorf("the files are %v (%v), but Names is %q", files, err, Names)
	}

	for _, name := range Names {
		if err := Check(name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
