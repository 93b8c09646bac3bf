//go:build !linux

package main

import (
	"context"
	"errors"
	"io"
)

func runPartOfLab() (bool, error) { return false, nil }

func (*tools) measureOutage(context.Context, io.Writer) error { return errors.ErrUnsupported }

func (*tools) measureMembers(context.Context, io.Writer) error { return errors.ErrUnsupported }

func (*tools) measureHostsOff(context.Context, io.Writer) error { return errors.ErrUnsupported }
