package kubeadmversion_test

import (
	"testing"

	"github.com/etcdha/etcdha/internal/node/kubeadmversion"
)

func TestOlderPatchesCannotTakeOverALearner(t *testing.T) {
	patches := map[string]string{"1.29.4": "1.29.10", "v1.30.6": "", "1.31.1": "1.31.2", "1.32.0": "", "1.27.3": "1.28.15", "": ""}
	for own, want := range patches {
		if got := kubeadmversion.LearnerPatch(own); got != want {
			t.Errorf("%q needs %q, not %q", own, want, got)
		}
	}
}
