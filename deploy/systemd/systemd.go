// Package systemd has the files with which the packages install the service, for etcdha init.
//
// It is not offered to other programs: see docs/testing.md.
package systemd

import _ "embed"

// InitDropIn is the drop-in that etcdha init writes on each host.
const InitDropIn = "/etc/systemd/system/etcdha.service.d/init.conf"

// EnvironmentFile has variables for the service that etcdha init sets up, such as those of a proxy. It is optional.
const EnvironmentFile = "/etc/etcdha/environment"

var (
	// Unit is etcdha.service.
	//
	//go:embed etcdha.service
	Unit string

	// Config is /etc/etcdha/config.yaml as a package installs it.
	//
	//go:embed config.yaml
	Config string

	// AddUser is a shell script that creates the user of the service, unless it exists.
	//
	//go:embed preinstall.sh
	AddUser string
)
