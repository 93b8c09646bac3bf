package suite

import (
	"slices"
	"strings"
)

var targets = map[string]func(*sources) []Step{
	"test":            (*sources).short,
	"test-gate":       (*sources).gate,
	"test-long":       (*sources).long,
	"test-race":       (*sources).race,
	"test-page":       (*sources).page,
	"test-install":    (*sources).install,
	"test-kubernetes": (*sources).kubernetes,
	"test-nodes":      (*sources).nodes,
	"test-versions":   (*sources).versions,
	"test-ceph":       (*sources).ceph,
	"test-chaos":      (*sources).chaos,
	"soak":            (*sources).soak,
}

// These packages need root, and have their own targets.
const (
	controlPlane = "./e2e/controlplane"
	install      = "./e2e/install"
	nodes        = "./e2e/nodes"
)

// withClusters has the packages that test the binary with real clusters. They mostly wait, so other packages can run beside them,
// but only a few clusters may run at once. members takes longest. deploy is next, because it starts the fewest clusters.
var withClusters = []string{
	"./e2e/members", "./e2e/deploy", "./e2e", "./e2e/daemon", "./e2e/backup", "./e2e/restore", "./e2e/capture", "./e2e/salvage",
	"./e2e/servers", "./e2e/guides",
}

// slowest has the other packages that take longest. They start first, so that none of them runs alone at the end.
var slowest = []string{"./snapshot", "./cronjobs", "./membership"}

func hasOwnTarget(pkg string) bool {
	return slices.Contains([]string{controlPlane, install, nodes}, pkg)
}

func isLong(_, test string) bool { return strings.HasSuffix(test, "_long") }

// short runs the short form of each test. The later tiers add the full forms.
func (s *sources) short() []Step {
	all := s.packages(func(pkg, _ string) bool { return !hasOwnTarget(pkg) })
	return []Step{sideBySide("./...", "", all, "-short -skip _long$")}
}

// full runs the wanted tests that make test has shortened.
func (s *sources) full(wanted func(pkg, test string) bool) Step {
	var tests []string
	packages := s.packages(func(pkg, test string) bool {
		return !hasOwnTarget(pkg) && s.isShortened(pkg, test) && wanted(pkg, test)
	})
	for _, pkg := range packages {
		tests = append(tests, slices.DeleteFunc(slices.Clone(s.tests[pkg]), func(test string) bool {
			return !s.isShortened(pkg, test) || !wanted(pkg, test)
		})...)
	}
	return sideBySide("the tests that make test shortens", "full-", packages, "-run ^("+strings.Join(tests, "|")+")$")
}

// sideBySide runs the stories, which mostly wait, beside the other tests. prefix is for the names of the jobs.
func sideBySide(title, prefix string, packages []string, selection string) Step {
	line := goTest + "-timeout 30m " + selection
	return Step{Title: title, Compile: compile(packages), Width: 2, Jobs: []Job{
		command(prefix+"stories", line+" -p 2 -parallel 4", only(withClusters, packages)...),
		command(prefix+"others", hurry+line+" -p 4 -parallel 8", inOrder(without(packages, withClusters), slowest)...),
	}}
}

// needWholeMachine has the long tests that run dozens of daemons or clients. These have limits in real time, and need more than their share
// of two busy cores.
var needWholeMachine = []string{"TestAHundredClusters_long", "TestSafeIsEarned_long", "TestVerdictAgreesWithARestore_long"}

func (s *sources) long() []Step {
	steps := []Step{
		s.full(func(_, _ string) bool { return true }),
		longTests("the tests that make test skips", s.packages(isLong), "-run _long$ -skip "+strings.Join(needWholeMachine, "|")),
	}
	for _, test := range needWholeMachine {
		packages := s.packages(func(_, name string) bool { return name == test })
		steps = append(steps, alone(test, command(test, goTest+"-timeout 20m -run "+test, packages...)))
	}
	return steps
}

func longTests(title string, packages []string, selection string) Step {
	// The other packages end early, so their job has room for two packages with clusters.
	stories := without(only(withClusters, packages), []string{"./e2e/capture", "./e2e/servers"})
	line := goTest + "-timeout 40m " + selection
	return Step{Title: title, Compile: compile(packages), Width: 2, Jobs: []Job{
		command("stories", line+" -p 2 -parallel 3", stories...),
		command("others", line+" -p 1 -parallel 4", without(packages, stories)...),
	}}
}

// race passes -short, so that tests play fewer rounds with less data. test-long plays all of them without the race detector.
func (s *sources) race() []Step { return []Step{s.raceWith("-timeout 15m -short -skip _long$")} }

// raceWith also tests all stores, which are called concurrently, and package command, whose tests run the groups of commands.
func (s *sources) raceWith(flags string) Step {
	packages := s.packages(func(pkg, _ string) bool {
		isConcurrent := s.concurrent[pkg] && !strings.HasPrefix(pkg, "./e2e")
		return isConcurrent || strings.HasPrefix(pkg, "./storage") || pkg == "./cmd/etcdha/command"
	})
	packages = slices.Concat(slowest, without(packages, slowest))
	// By default, the detector lets each process sleep for a second at its exit.
	step := alone("concurrent packages under the race detector",
		command("units", "GORACE=atexit_sleep_ms=0 "+goTestRace+"-p 3 -parallel 4 "+flags, packages...))
	step.Compile = compile(append([]string{"-race"}, packages...))
	step.Compile.Env = append(step.Compile.Env, "CGO_ENABLED=1")
	return step
}

const goTestRace = "CGO_ENABLED=1" + goTest + "-race "

// uncached is for tests of programs outside of the module, whose changes go test does not see.
const uncached = goTest + "-count=1 -timeout 20m "

func (*sources) page() []Step {
	j := command("page", uncached+"-parallel 4 ./...")
	j.Dir = "e2e/page"
	return []Step{alone("./e2e/page, with screenshots in bin/screenshots", j)}
}

func (*sources) install() []Step {
	return []Step{alone(install, command("install", uncached+"-parallel 8", install))}
}

func (*sources) ceph() []Step {
	return []Step{alone("./e2e/servers on Ceph", command("ceph", uncached+"./e2e/servers -run ^TestServers_long$ -ceph"))}
}
