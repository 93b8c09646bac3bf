package duration_test

import (
	"testing"

	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestFormatIsTheInverseOfParse(t *testing.T) {
	for _, text := range []string{"0s", "750ms", "30s", "10m", "1m30s", "1h", "10h", "1h30m", "1h0m10s", "1d", "14d", "1d12h", "1d10s"} {
		d, err := duration.Parse(text)
		expect.NoError(t, err)
		expect.Equal(t, "formatted duration", duration.Format(d), text)
	}
}
