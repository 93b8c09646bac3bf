package etcdversion

import (
	"slices"
	"testing"
)

func TestOnlyStrictServersRefuseNewerData(t *testing.T) {
	for storage, refusing := range map[string][]string{"": nil, "3.6.0": nil, "3.7.0": {"3.6.17"}, "3.10.0": {"3.6.17", "3.7.0-rc.1"}} {
		for _, server := range []string{"", "latest", "3.5.10", "3.6.17", "3.7.0-rc.1"} {
			if err := (Server{Version: server}).Check(storage); (err != nil) != slices.Contains(refusing, server) {
				t.Errorf("data of %q on %q: %v", storage, server, err)
			}
		}
		if limit := Limit(storage); (limit != "") != (refusing != nil) {
			t.Errorf("the limit of %q is %q", storage, limit)
		}
	}
}
