//go:build !linux

package restore

import "errors"

func exchange(_, _ string) error { return errors.ErrUnsupported }
