// Package expect has the assertions that tests of several packages share. Each checks one thing, and says what it got and what it
// wanted. Only [NoError] ends the test.
package expect

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// NoError ends the test unless err is nil.
func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ErrorIs fails the test unless err matches target. A nil target matches only a nil error.
func ErrorIs(t testing.TB, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Errorf("got the error %v, want %v", err, target)
	}
}

// Equal fails the test unless got equals want. what names the value in the message.
//
// It compares as [cmp.Equal] does, so it follows pointers. It also compares unexported fields, and a nil slice or map equals an
// empty one.
func Equal[T any](t testing.TB, what string, got, want T, options ...cmp.Option) {
	t.Helper()
	options = append(options, cmp.Exporter(func(reflect.Type) bool { return true }), cmpopts.EquateEmpty())
	if cmp.Equal(got, want, options...) {
		return
	}

	// A diff is harder to read than two short values.
	const maxShort = 60
	gotText, wantText := format(got), format(want)
	if gotText != wantText && max(len(gotText), len(wantText)) <= maxShort {
		t.Errorf("%s: got %s, want %s", what, gotText, wantText)
		return
	}
	t.Errorf("%s (-want +got):\n%s", what, cmp.Diff(want, got, options...))
}

func format(value any) string {
	if reflect.ValueOf(value).Kind() == reflect.String {
		return fmt.Sprintf("%q", value)
	}
	return fmt.Sprintf("%+v", value)
}

// Contains fails the test for each part that the printed form of got lacks.
func Contains(t testing.TB, got any, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(got), part) {
			t.Errorf("%q is missing in: %v", part, got)
		}
	}
}

// Omits fails the test for each part that the printed form of got has.
func Omits(t testing.TB, got any, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Contains(fmt.Sprint(got), part) {
			t.Errorf("%q must not be in: %v", part, got)
		}
	}
}
