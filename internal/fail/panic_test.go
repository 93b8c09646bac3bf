package fail_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func dereferenceNil() int {
	var n *int
	return *n
}

func TestAPanicIsAnError(t *testing.T) {
	t.Parallel()
	for name, do := range map[string]func() error{
		"of the function itself": func() error { dereferenceNil(); return nil },
		"of a group": func() error {
			var g fail.Group
			g.Go(func() {})
			g.Go(func() { dereferenceNil() })
			g.Wait()
			return nil
		},
		"of a group in a group": func() error {
			var outer fail.Group
			outer.Go(func() {
				var inner fail.Group
				inner.Go(func() { dereferenceNil() })
				inner.Wait()
			})
			outer.Wait()
			return nil
		},
		"of a function without a log": func() (err error) {
			defer fail.Catch(&err)
			dereferenceNil()
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var log bytes.Buffer
			err := func() (err error) {
				defer fail.Recover(slog.New(slog.NewTextHandler(&log, nil)), &err)
				return do()
			}()
			expect.Contains(t, err, "panic: runtime error: invalid memory address")
			expect.Contains(t, fail.Hint(err), "bug in etcdha")
			if got := log.String(); !strings.Contains(got, "level=ERROR") || !strings.Contains(got, "dereferenceNil") {
				t.Errorf("the log has no stack of the panic: %s", got)
			}
		})
	}
}

func TestRecoverKeepsErrors(t *testing.T) {
	t.Parallel()
	want := fail.Usagef("wrong")
	err := func() (err error) {
		defer fail.Recover(slog.New(slog.DiscardHandler), &err)
		return want
	}()
	if err != want { //nolint:errorlint // the identical error
		t.Errorf("%v became %v", want, err)
	}
}
