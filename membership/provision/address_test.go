package provision

import (
	"testing"
)

func TestOnlyWholeAddressesAreReplaced(t *testing.T) {
	moves := Moves{"10.0.0.1": "10.1.0.9", "fd00::1": "fd01::9"}
	const same = "10.0.0.12 110.0.0.1 10.0.0.1/24 10.0.0.1.example fd00::12 fd00::1:2"
	for text, want := range map[string]string{
		same: same,
		"a=https://10.0.0.1:2380,b=https://[fd00::1]:2380": "a=https://10.1.0.9:2380,b=https://[fd01::9]:2380",
		"--node-ip=10.0.0.1,fd00::1\r\nhost: '10.0.0.1'":   "--node-ip=10.1.0.9,fd01::9\r\nhost: '10.1.0.9'",
	} {
		if got := moves.Apply(text); got != want {
			t.Errorf("%q becomes %q", text, got)
		}
	}
}
