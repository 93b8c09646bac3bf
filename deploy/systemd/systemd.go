// Package systemd embeds the files that the Linux packages use to install the service. etcdha init installs the same files.
package systemd

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// InitDropIn is the drop-in that etcdha init writes on each host.
const InitDropIn = "/etc/systemd/system/etcdha.service.d/init.conf"

// EnvironmentFile is an optional file with environment variables, such as proxy settings, for the service that etcdha init sets up.
const EnvironmentFile = "/etc/etcdha/environment"

var (
	// Unit is the content of the systemd unit file etcdha.service.
	//
	//go:embed etcdha.service
	Unit string

	// Config is the content of /etc/etcdha/config.yaml that the Linux packages install.
	//
	//go:embed config.yaml
	Config string

	// AddUser is a shell script that creates the service's user account if the account does not exist.
	//
	//go:embed preinstall.sh
	AddUser string
)

// packagedProgram is the path of the etcdha binary that [Unit] starts.
const packagedProgram = "/usr/bin/etcdha"

// UnitFor returns [Unit] with another path for the etcdha binary. The caller must quote the path for systemd.
func UnitFor(program string) string {
	return strings.Replace(Unit, "="+packagedProgram+" ", "="+program+" ", 1)
}

// earlierUnits lists the SHA-256 digests of the unit files that etcdha init installed in earlier releases.
var earlierUnits = []string{
	"4b97ed30917b37e206903385543541a47345e99159736f5ae3cab0f269a425d6", // as installed by commit 947a2f31
}

var startLine = regexp.MustCompile(`(?m)^ExecStart=(.+) daemon `)

// Updated upgrades a unit file from an earlier release to the current [Unit], and keeps the path of the etcdha binary. A
// unit file that matches no earlier release is returned unchanged, so that the user's edits are not lost.
func Updated(unit string) string {
	start := startLine.FindStringSubmatch(unit)
	if start == nil {
		return unit
	}

	packaged := strings.Replace(unit, "="+start[1]+" ", "="+packagedProgram+" ", 1)
	if !slices.Contains(earlierUnits, fmt.Sprintf("%x", sha256.Sum256([]byte(packaged)))) {
		return unit
	}
	return UnitFor(start[1])
}
