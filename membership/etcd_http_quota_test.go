package membership

import (
	"net"
	"strings"
	"testing"
)

func TestTheQuotaInTheSettings(t *testing.T) {
	for flags, want := range map[string]int64{
		"--name=m1 --quota-backend-bytes=20971520": 20 << 20,
		"--name=m1 --quota-backend-bytes=0":        2 << 30,
		"--name=m1":                                2 << 30,
		"--name=m1 --quota-backend-bytes=-1":       0,
		"--config-file=/etcd.yaml":                 0,
		"":                                         0,
	} {
		if got := configuredQuota(strings.Fields(flags)); got != want {
			t.Errorf("%q: got %d, want %d", flags, got, want)
		}
	}
}

func TestOnlyAMemberOfThisHostHasALocalProcess(t *testing.T) {
	for address, want := range map[string]bool{"127.0.0.1": true, "::1": true, "203.0.113.1": false} {
		if got := isOnThisHost(&net.TCPAddr{IP: net.ParseIP(address)}); got != want {
			t.Errorf("%s: got %t, want %t", address, got, want)
		}
	}
}
