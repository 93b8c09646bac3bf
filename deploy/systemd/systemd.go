// Package systemd has the files with which the packages install the service, for etcdha init.
//
// It is not offered to other programs: see docs/testing.md.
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

// packagedProgram is the etcdha that [Unit] starts.
const packagedProgram = "/usr/bin/etcdha"

// UnitFor returns [Unit] for another path of etcdha, which is quoted as systemd needs it.
func UnitFor(program string) string {
	return strings.Replace(Unit, "="+packagedProgram+" ", "="+program+" ", 1)
}

// earlierUnits has the SHA-256 of [Unit] in the releases that have etcdha init.
var earlierUnits = []string{
	"d97db9ca8559561a6ad21ea04c3d5fcb3adeb9616f135d25f0e350785c227411", // b5209023
	"a069f9d4c65856abc9f6276fd2b432ece532255df119bb7ac7ccd57089c29017", // 970e4329
	"8734d2819aa59da75188c21567224d15826f7648168426a4ef7dc93bb515db4e", // 7ea32ac5
	"4b97ed30917b37e206903385543541a47345e99159736f5ae3cab0f269a425d6", // fd3e7400
}

var startLine = regexp.MustCompile(`(?m)^ExecStart=(.+) daemon `)

// Updated returns today's unit in place of the unit of an earlier release, with the same path of etcdha. It returns any other text
// unchanged, so that no edit is lost.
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
