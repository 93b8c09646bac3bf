package expect

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

// recorder is a test that keeps its failure.
type recorder struct {
	testing.TB
	failure string
}

func (*recorder) Helper() {}

func (r *recorder) Errorf(format string, args ...any) { r.failure += fmt.Sprintf(format, args...) }

func TestFailuresSayWhatWasWanted(t *testing.T) {
	type pair struct{ a, b int }
	long := strings.Repeat("line\n", 20)
	wrapped := fmt.Errorf("read: %w", io.EOF)

	for i, test := range []struct {
		assert func(testing.TB)
		want   string // the start of the failure, or "" if the assertion holds
	}{
		{func(t testing.TB) { Equal(t, "n", 1, 1) }, ""},
		{func(t testing.TB) { Equal(t, "list", []int{}, nil) }, ""},
		{func(t testing.TB) { Equal(t, "n", 1, 2) }, "n: got 1, want 2"},
		{func(t testing.TB) { Equal(t, "name", "", "a") }, `name: got "", want "a"`},
		{func(t testing.TB) { Equal(t, "pair", pair{1, 2}, pair{1, 3}) }, "pair: got {a:1 b:2}, want {a:1 b:3}"},
		{func(t testing.TB) { Equal(t, "text", long, long+"more") }, "text (-want +got):"},
		{func(t testing.TB) { ErrorIs(t, wrapped, io.EOF) }, ""},
		{func(t testing.TB) { ErrorIs(t, nil, io.EOF) }, "got the error <nil>, want EOF"},
		{func(t testing.TB) { Contains(t, wrapped, "read", "EOF") }, ""},
		{func(t testing.TB) { Contains(t, wrapped, "write") }, `"write" is missing`},
		{func(t testing.TB) { Omits(t, wrapped, "write") }, ""},
		{func(t testing.TB) { Omits(t, wrapped, "read") }, `"read" must not be`},
	} {
		r := new(recorder)

		test.assert(r)

		if test.want == "" && r.failure != "" {
			t.Errorf("case %d: got the failure %q, want none", i, r.failure)
		}
		if !strings.HasPrefix(r.failure, test.want) {
			t.Errorf("case %d: got the failure %q, want %q", i, r.failure, test.want)
		}
	}
}
