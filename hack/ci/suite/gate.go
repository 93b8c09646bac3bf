package suite

import (
	"slices"
	"strings"
)

// The gate runs for every change. Besides make test, it has the full form of most tests that make test shortens, all tests of the page
// and of the packages, and the long tests and stories in this file.

// shortInGate has the tests whose full form only the tier "all" runs. None of them holds a promise about data or quorum.
var shortInGate = map[string][]string{
	"./cmd/etcdha/command":   {"TestEveryCommandRefusesAStrayArgument", "TestHelpHasEveryFlag"},
	"./cronjobs":             {"TestRandomDays"},
	"./cronjobs/election":    {"TestRandomFailuresKeepOneActiveInstance"},
	"./cronjobs/jobs":        {"TestSamplesTakeTurns", "TestErrorsNameNoFlags"},
	"./cronjobs/schedule":    {"TestMinutesAroundChanges", "TestMinutesOfMonths"},
	"./e2e":                  {"TestNightlyScripts", "TestNightlyHostScripts"},
	"./e2e/daemon":           {"TestHangupEndsOtherCommands"},
	"./e2e/members":          {"TestEndpointsAsEtcdctl", "TestDefragAsEtcdctl", "TestThroughProxy"},
	"./e2e/restore":          {"TestTypedNamesStayOnOneLine"},
	"./membership/apiserver": {"TestRandomHistories", "TestRandomHistoriesWithFailures", "TestChoiceInvariants"},
	"./membership/quorum":    {"TestRemediesAreTheShortest", "TestOracleNoticesEachRule"},
}

// gateLong has the long tests of the gate.
var gateLong = []string{
	"TestEveryVersion_long", // etcd 3.5 and 3.6
	"TestServers_long",      // MinIO and SeaweedFS
	"TestReadme_long",
	"TestScripts_long",
	"TestHostScripts_long",
	"TestWhatWasCapturedBefore_long",
	"TestProgramOfAnotherModule_long",
	"TestProgramOfAnotherModuleChangesMembers_long",
	"TestRecoverByHand_long",
	"TestKilledSave_long",
	"TestKilledPrune_long",
	"TestTwoMachinesWithOneCrontab_long",
	"TestNewAddressesCostAFewBackups_long",
	"TestOnlyASilentOriginalIsAwaited_long",
	"TestACopyWithItsOwnNameIsNoSuccessor_long",
	"TestMembership_long",
	"TestChartRendersWhatTheCommandsPrint_long",
	"TestChartRefusesTheSameBuckets_long",
	"TestCronJobAlerts_long",
}

// gateNodes has the stories of the gate on real nodes.
var gateNodes = []string{
	"TestRewiring",       // a change of members, beside the service
	"TestOneNode",        // a save and recoveries, with etcd 3.5
	"TestMembersOverSSH", // without Kubernetes
	"TestTwoFormsOfAMember",
	"TestPods", // CronJobs and the chart
}

// InGate reports whether .ci/run runs a test in full without the argument "all". pkg has the form ./snapshot.
func InGate(pkg, test string) bool {
	switch pkg {
	case controlPlane:
		return false
	case nodes:
		return slices.Contains(gateNodes, test)
	}
	if isLong(pkg, test) {
		return slices.Contains(gateLong, test)
	}
	return !slices.Contains(shortInGate[pkg], test)
}

func (s *sources) gate() []Step {
	packages := s.packages(func(_, test string) bool { return slices.Contains(gateLong, test) })
	return slices.Concat(
		[]Step{s.full(InGate)},
		[]Step{longTests("the long tests of the gate", packages, "-run ^("+strings.Join(gateLong, "|")+")$")},
		s.page(),
		s.install(),
		[]Step{s.onNodes(gateNodes, ownVersion)},
	)
}
