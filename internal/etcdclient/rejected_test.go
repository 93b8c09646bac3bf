package etcdclient

import (
	"crypto/x509"
	"errors"
	"syscall"
	"testing"
)

func TestOneStaleEndpointDoesNotCountAsRejection(t *testing.T) {
	otherCA := Explain("https://192.0.2.1:2379", x509.UnknownAuthorityError{})
	booting := Explain("https://192.0.2.2:2379", syscall.ECONNREFUSED)
	own := Explain("https://127.0.0.1:2379", syscall.ECONNREFUSED)

	for _, c := range []struct {
		err  error
		want bool
	}{{nil, false}, {own, false}, {otherCA, true}, {errors.Join(otherCA, own), true}, {errors.Join(otherCA, booting), false}} {
		if got := IsRejected(c.err); got != c.want {
			t.Errorf("IsRejected(%v) is %t", c.err, got)
		}
	}
}
