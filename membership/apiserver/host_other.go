//go:build !linux

package apiserver

import (
	"context"
	"errors"
)

// NewHost returns the host that this process runs on. Its processes can be read on Linux
// only.
func NewHost() Host { return unsupportedHost{} }

type unsupportedHost struct{}

// Addresses implements [Host].
func (unsupportedHost) Addresses() ([]string, error) { return addresses() }

// APIServers implements [Host].
func (unsupportedHost) APIServers(context.Context) ([]Process, error) {
	return nil, errors.New("inspecting kube-apiserver processes requires Linux")
}
