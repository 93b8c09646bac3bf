package jobs

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

func TestElectionForgetsFormerMembers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	r := NewRegistry(w.config, RegistryOptions{Instance: "a", RetryPeriod: registryRequest, Now: time.Now, Log: w.options().Log})
	defer r.Close()
	r.endpoints.Learn([]string{"unix://" + t.TempDir() + "/former"})
	wait.Until(w, "only the member is left", func(ctx context.Context) error {
		_, err := r.Attending(ctx)
		return wait.That(slices.Equal(r.endpoints.All(), w.config.Endpoints), "endpoints %q, error %v", r.endpoints.All(), err)
	})
}
