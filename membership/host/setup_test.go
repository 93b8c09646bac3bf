package host

import (
	"errors"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
)

// A directory that only systemd can find seems to be empty, as if the member had lost its data.
func TestJoinRefusesDirectoriesThatOnlySystemdResolves(t *testing.T) {
	for dir, refused := range map[string]bool{"": false, "/var/lib/etcd": false, "m1.etcd": true, "${ETCD_DATA_DIR}": true, "/var/lib/%p": true, "/data/$(NAME)": true} {
		if err := CheckDir("data-dir", dir); errors.Is(err, fail.ErrUsage) != refused {
			t.Errorf("%q: %v", dir, err)
		}
	}
}
