package membership

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/etcdclient"
)

func TestASilentLearnerWaitsForItsData(t *testing.T) {
	m := &Member{Listed: Listed{Name: "m2", Learner: true}, Err: etcdclient.ErrSearching}
	if got := new(Observation).whyUnhealthy(m); !strings.Contains(got, "waiting for data") {
		t.Error(got)
	}
}
