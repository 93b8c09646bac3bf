package suite

import (
	"path"
	"strings"
)

// This file has the stories that boot hosts. Each is a job of its own, so that the longest can start first: go test would start them
// in any order, and a long one could end alone.

var longestOnHosts = []string{
	"TestThreeDaemons", "TestCauses", "TestAudit", "TestRestoredTwice", "TestAuditOfKeysAndDisks",

	lives, "TestPairsOfForms1", "TestPairsOfForms2", "TestPairsOfForms3", "TestFormsOfEtcd35",
	"TestInstallerFormsOfEtcd37", "TestGuideFormsOfEtcd37",
	"TestOneLineChanges", "TestOneLineNodes", "TestRecoverWithOnlyAFile", "TestRestartsOfAnExternalEtcd", "TestQuotaOfAStackedEtcd",
	"TestPowerCutsOfThreeNodes", "TestRewiring", "TestOneNode", "TestCertificatesAndNewHosts", "TestRunbookOfAnExternalEtcd",
	"TestRecoverAnExternalEtcd", "TestUpgrade", "TestRandomDisasters", "TestPods", "TestStackedToExternalAndBack",
	"TestFromOneNodeToThreeAndBack", "TestDistributions", "TestSecondSite", "TestHostsJoinByOneLine", "TestKubespray",
	"TestFromTheLastRelease", "TestStatefulSet", "TestNewDisksAndReboots", "TestNewKeysAndANewCA",
}

const lives = "TestRandomLives"

// ownVersion lets a story run on the version that e2e/nodes/versions_test.go assigns to it.
const ownVersion = ""

// kubernetes runs three tests at a time. They keep two cores busy, and more make leases run out.
func (s *sources) kubernetes() []Step {
	return []Step{{
		Title: controlPlane, Compile: link(controlPlane), Width: 3,
		Jobs: s.stories(controlPlane, s.tests[controlPlane], "", "-test.timeout=30m"),
	}}
}

// withSeveralAPIServers has the stories of which only two run at once, because a control plane uses CPU even while its story waits. With
// four of them on two cores, an apiserver does not get ready in seven minutes, and members starve, which fails writes and sends alerts.
var withSeveralAPIServers = []string{
	lives, "TestANodeWithoutAMember", "TestCertificatesAndNewHosts", "TestFromOneNodeToThreeAndBack", "TestFromTheLastRelease",
	"TestNewDisksAndReboots", "TestNewKeysAndANewCA", "TestOneLineChanges", "TestOneLineNodes", "TestPods", "TestPowerCutsOfThreeNodes",
	"TestQuotaOfAStackedEtcd", "TestReadmeOnNodes", "TestRecoverJustAfterANewNode", "TestRecoverWithOnlyAFile",
	"TestRestartsOfAnExternalEtcd", "TestRewiring", "TestRunbookOfAnExternalEtcd", "TestSecondSite", "TestStackedToExternalAndBack",
	"TestTheOnlyNodeReplacesItself",
}

// nodes gives the machine to one life at the end, which plays every kind of event.
func (s *sources) nodes() []Step {
	life := s.onNodes([]string{lives}, ownVersion)
	life.Title = lives + " with every kind of event"
	for i := range life.Jobs {
		life.Jobs[i].Command = append(life.Jobs[i].Command, "-life-events=0", "-test.timeout=2h")
	}
	return append(s.allOnNodes(without(s.tests[nodes], []string{lives}), ownVersion), life)
}

func (s *sources) versions() []Step { return s.allOnNodes(s.tests[nodes], s.Versions...) }

func (s *sources) allOnNodes(tests []string, versions ...string) []Step {
	large := s.onNodes(only(withSeveralAPIServers, tests), versions...)
	large.Title, large.Width = "the stories with several apiservers", 2
	return []Step{s.onNodes(without(tests, withSeveralAPIServers), versions...), large}
}

// onNodes runs four stories at once. They keep two cores busy.
func (s *sources) onNodes(tests []string, versions ...string) Step {
	step := Step{Title: nodes, Compile: link(nodes), Width: 4}
	for _, version := range versions {
		for _, j := range s.stories(nodes, tests, version, "-test.timeout=50m", "-kubernetes="+version) {
			j.Env = []string{"CI=true"} // a story that lacks a program or a privilege fails
			step.Jobs = append(step.Jobs, j)
		}
	}
	return step
}

func binary(pkg string) string { return "bin/" + path.Base(pkg) + ".test" }

func link(pkg string) Job {
	return command("", hurry+" go test -vet=off -ldflags=-s -c -o", binary(pkg), pkg)
}

// stories returns a job for each test that the user has selected. version only names the jobs.
func (s *sources) stories(pkg string, tests []string, version string, flags ...string) (jobs []Job) {
	label, prefix := strings.TrimPrefix(pkg, "./"), ""
	if version != ownVersion {
		label, prefix = label+"@"+version, version+"."
	}
	for _, test := range inOrder(tests, longestOnHosts) {
		if s.story.MatchString(test) {
			j := command(prefix+test, "go tool test2json -t -p "+label+" ../../"+binary(pkg)+
				" -test.v=test2json -test.parallel=1 -test.run=^"+test+"$", flags...)
			j.Dir = pkg
			jobs = append(jobs, j)
		}
	}
	return jobs
}
