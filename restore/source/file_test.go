package source

import "testing"

// The prefix of Kubernetes is found wherever the bytes are cut.
func TestFinder(t *testing.T) {
	const with, without = "page /registry/pods/a", "page /registr /registr y/"
	for cut := range len(with) {
		for second := cut; second <= len(with); second++ {
			var f prefixScanner
			for _, part := range []string{with[:cut], with[cut:second], with[second:]} {
				if n, err := f.Write([]byte(part)); n != len(part) || err != nil {
					t.Fatalf("%d, %v", n, err)
				}
			}
			if !f.found {
				t.Errorf("not found in %q, %q, %q", with[:cut], with[cut:second], with[second:])
			}
		}
	}

	var f prefixScanner
	for i := range len(without) {
		_, _ = f.Write([]byte(without[i : i+1]))
	}
	if f.found {
		t.Errorf("found in %q", without)
	}
}
