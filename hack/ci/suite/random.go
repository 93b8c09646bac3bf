package suite

import (
	"fmt"
	"strings"
)

// chaos plays the random stories with more rounds. Each title shows the flags that repeat a run.
func (s *sources) chaos() []Step {
	const hour, raceHour = goTest + "-timeout 60m", goTestRace + "-timeout 60m"
	return []Step{
		s.random("saves", hour, "./e2e/backup -run ^Test(Killed|FailedSavesLeaveNoPlaintext) -kills=100"),
		s.random("restores", hour, "./e2e/restore -run ^(TestKilled|TestRehearsalOfEverythingHard_long$) -large-mib=2200"),
		s.random("salvage", hour, "./e2e/restore -run ^TestSalvage_long$ -salvage-rounds=50 -salvage-seed=SEED"),
		s.random("verdicts", hour, "./e2e/salvage -run ^TestVerdicts_long$ -artifacts -cases=10000 -compare -seed=SEED"),
		s.random("capture", hour, "./e2e/capture -run ^Test(CaptureOfRandomChanges|ReportedRecoveryPointIsRestorable)_long$ "+
			"-stories=10 -capture-rounds=30 -capture-seed=SEED"),
		s.random("status", hour, "./e2e/capture -run ^TestVerdictAgrees -verdict-mishaps=5 -first-verdict=SEED"),
		s.random("safe", hour, "./e2e/capture -run ^TestSafeIsEarned -breaks=5 -first-break=SEED"),
		s.random("crontab", hour, "./e2e/crontab -run ^TestThreeYears -crontab-seed=SEED"),
		s.random("membership", hour, "./e2e/members -run ^TestMembership_long$ -every-version"),
		s.random("chaos", raceHour, "./e2e/members -run ^TestChaos_long$ -chaos-runs=100 -chaos-seed=SEED"),
		s.random("daemons", raceHour, "./e2e/controlplane -run ^TestThreeDaemons$ -daemons-rounds=30 -daemons-seed=SEED"),
		s.random("disasters", hour, "./e2e/nodes -run ^TestRandomDisasters$ -disasters=50 -sites=4 -first-disaster=SEED"),
		s.random("lives", goTest+"-timeout 4h", "./e2e/nodes -run ^TestRandomLives$ -lives=4 -life-events=25 -first-life=SEED"),
	}
}

func (s *sources) soak() []Step {
	return []Step{
		s.raceWith("-timeout 60m"),
		s.random("daemon", goTestRace+"-timeout 0", "./e2e/members -run ^TestSoak_long$ -soak="+s.Soak+" -soak-seed=SEED"),
	}
}

func (s *sources) random(name, line, args string) Step {
	args = strings.ReplaceAll(args, "SEED", fmt.Sprint(s.Seed))
	return alone(args, command(name, line+" -v "+args))
}
