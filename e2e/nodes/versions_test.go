//go:build linux

package nodes

import (
	"cmp"
	"flag"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

var chosenVersion = flag.String("kubernetes", "", "run the stories on this `VERSION` of the lab, such as 1.29; default: each on its own")

// A dependence is the part of the lab's version that matters to a story.
type dependence int

const (
	onKubernetes dependence = iota
	onEtcd
	onNeither // the story chooses its programs itself
)

// stories spreads the stories over the versions. Without an entry or a version, a story runs on the newest one.
var stories = map[string]struct {
	version string
	depends dependence
}{
	"TestCertificatesAndNewHosts":  {version: "1.29"},
	"TestDistributions":            {version: "1.29"},
	"TestPowerCutsOfThreeNodes":    {version: "1.29"},
	"TestStackedToExternalAndBack": {version: "1.29"},
	"TestRecoverARebuiltCluster":   {"1.29", onEtcd},

	"TestTheOnlyNodeReplacesItself": {version: "1.31"}, // the oldest kubeadm of the lab that takes over a learner

	"TestANodeWithoutAMember":   {version: "1.33"},
	"TestHostsJoinByOneLine":    {version: "1.33"},
	"TestOneNode":               {version: "1.33"},
	"TestRecoverAnExternalEtcd": {version: "1.33"},
	"TestSecondSite":            {version: "1.33"},
	"TestFormsOfEtcd35":         {"1.33", onNeither},
	"TestRecoverFindsTheCause":  {"1.33", onEtcd},
	"TestUpgrade":               {"1.33", onNeither},

	"TestInitOnSeveralHosts":       {depends: onEtcd},
	"TestRandomDisasters":          {depends: onEtcd},
	"TestRecoverFromHiddenBackups": {depends: onEtcd},
	"TestUnitsStopAndStart":        {depends: onEtcd},
	"TestMembersOverSSH":           {depends: onEtcd},
	"TestSmallDisk":                {depends: onEtcd},
	"TestFaultsOfANewHost":         {depends: onEtcd},
	"TestInstallerFormsOfEtcd37":   {depends: onNeither},
	"TestGuideFormsOfEtcd37":       {depends: onNeither},
	"TestPairsOfForms1":            {depends: onNeither},
	"TestPairsOfForms2":            {depends: onNeither},
	"TestPairsOfForms3":            {depends: onNeither},
	"TestTwoFormsOfAMember":        {depends: onNeither},
	"TestEtcd34":                   {depends: onNeither},
	"TestFrozenProcessesEnd":       {depends: onNeither},
	"TestFromTheLastRelease":       {depends: onNeither},
	"TestOtherTools":               {depends: onNeither},
}

// versionOf returns the version for a story. It skips a story that runs the same programs on another version.
func versionOf(t *testing.T) lab.Version {
	t.Helper()
	name, _, _ := strings.Cut(t.Name(), "/")
	story := stories[name]
	own := cmp.Or(story.version, lab.Newest().String())
	v := builtVersion(t, cmp.Or(*chosenVersion, own))
	newestWith := make(map[string]lab.Version)
	for _, other := range lab.Versions() {
		newestWith[other.Etcd] = other
	}
	switch {
	case story.depends == onNeither && v.String() != own:
		t.Skipf("runs only on %s", own)
	case story.depends == onEtcd && v != newestWith[v.Etcd]:
		t.Skipf("runs with the same etcd on %s", newestWith[v.Etcd])
	}
	return v
}

// builtVersion ends the test unless bin has the programs of a version.
func builtVersion(t *testing.T, name string) lab.Version {
	t.Helper()
	v, err := lab.FindVersion(name)
	expect.NoError(t, err)
	need.Built(t, v.Kubernetes+"/kubeadm")
	need.Built(t, v.Etcd+"/etcd")
	return v
}
