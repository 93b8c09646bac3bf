package host

import "testing"

func TestASetupWithoutAnOwnAddressIsOfAnotherHost(t *testing.T) {
	for _, c := range []struct {
		advertised, listened string
		want                 bool
	}{
		{"203.0.113.77", "203.0.113.77", true},
		{"203.0.113.77", "0.0.0.0", true},
		{"203.0.113.77", "127.0.0.1", false}, // behind a proxy
		{"etcd.example", "0.0.0.0", false},
	} {
		flags := []string{"--initial-advertise-peer-urls=http://" + c.advertised + ":2380", "--listen-peer-urls=http://" + c.listened + ":2380"}
		if got := IsOfAnotherHost(flags); got != c.want {
			t.Errorf("%s: got %t", flags, got)
		}
	}
}
