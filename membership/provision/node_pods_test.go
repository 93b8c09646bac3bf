package provision

import "testing"

func TestWhichManifestsNameAnAddress(t *testing.T) {
	addresses := []string{"api.example.com", "192.0.2.9", "2001:db8::9"}

	for text, want := range map[string]bool{
		`{name: address, value: "192.0.2.9"}`:     true,
		"- --vip=192.0.2.9/32":                    true,
		"value: 2001:db8::9":                      true,
		"server: https://api.example.com:6443":    true,
		"value: 192.0.2.99":                       false,
		"value: 2001:db8::99":                     false,
		"server: https://my-api.example.com:6443": false,
	} {
		if got := mentionsAddress(text, addresses); got != want {
			t.Errorf("%s: got %t, want %t", text, got, want)
		}
	}
}
