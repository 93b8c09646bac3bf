package provision_test

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/unfinished"
)

const (
	defaultQuota = 2 << 30
	largerQuota  = 3 << 30
	quotaFlag    = "--quota-backend-bytes=3221225472"
)

var setQuota = map[string]string{"quota-backend-bytes": "3221225472"}

// stage is the part of a [provision.ChangePlan] that shows how far a change has come.
type stage struct{ IsApplied, IsOpen, HasProcess bool }

func expectStage(m *machine, c provision.Change, want stage) {
	m.t.Helper()
	p := do(m, provision.PlanChange, c)
	expect.Equal(m.t, "stage of the change", stage{p.IsApplied, p.IsOpen, p.HasProcess}, want)
}

func TestSettingIsPlannedAppliedAndConfirmed(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		c, before := m1.change(setQuota), read(t, host.UnitFile)
		c.Resumption = provision.Resumption{RunOn: "m1", Line: "restart", Flags: " --set new"}

		plan := do(m, provision.PlanChange, c)
		expect.Equal(t, "files", plan.Files, []string{host.UnitFile})
		expect.Contains(t, plan.Flags, quotaFlag, "--name=m1")
		expect.Contains(t, plan.OldVersion, "3.7.")
		expect.Equal(t, "unit after the plan", read(t, host.UnitFile), before)
		refusal(m, provision.ConfirmChange, c, "etcd does not run with the change")

		do(m, provision.ApplyChange, c)
		expect.Equal(t, "quota", m1.quota(), largerQuota)
		expectStage(m, c, stage{IsApplied: true, IsOpen: true, HasProcess: true})

		// The command is interrupted here, and repeated.
		work := do(m, provision.Look, peerURL).Unfinished[0]
		expect.Equal(t, "to continue", work.ToContinue(), unfinished.RunOn("m1", "restart --set new"))
		expect.Equal(t, "to give up", work.ToGiveUp(), unfinished.RunOn("m1", "restart --set quota-backend-bytes="))
		restarted := m1.pid()
		do(m, provision.ApplyChange, c)
		expect.Equal(t, "has an apiserver", do(m, provision.ConfirmChange, c), false)
		expectStage(m, c, stage{IsApplied: true, HasProcess: true})

		do(m, provision.UndoChange, c) // a confirmed change stays
		expect.Contains(t, read(t, host.UnitFile), quotaFlag)
		expect.Equal(t, "process", m1.pid(), restarted)
	})
}

func TestNoticeOutlastsTheChangeOfItsHost(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		c := m1.change(setQuota)
		c.Resumption = provision.Resumption{RunOn: "m1", Line: "restart", Flags: " --set new"}
		expectLines := func() {
			t.Helper()
			work := do(m, provision.Look, peerURL).Unfinished[0]
			expect.Equal(t, "to continue", work.ToContinue(), unfinished.RunOn("m1", "restart --set new"))
			expect.Equal(t, "to give up", work.ToGiveUp(), unfinished.RunOn("m1", "restart --set quota-backend-bytes="))
		}

		do(m, provision.PostNotice, provision.Notice{Change: c, IsDue: true})
		expectLines()
		expectStage(m, c, stage{HasProcess: true})

		c.IsUneven = true // a continuing command finds the earlier members changed
		do(m, provision.ApplyChange, c)
		expect.Equal(t, "is open", do(m, provision.PostNotice, provision.Notice{Change: c, IsDue: true}).IsOpen, true)
		expectLines()

		do(m, provision.UndoChange, c)
		expect.Equal(t, "quota", m1.quota(), defaultQuota)
		expectLines()

		do(m, provision.RemoveNotice, none)
		expect.Equal(t, "unfinished work", len(do(m, provision.Look, peerURL).Unfinished), 0)
	})
}

func TestRepeatedChangeIsUndoneToTheOriginalFiles(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		c, before := m1.change(setQuota), read(t, host.UnitFile)
		do(m, provision.ApplyChange, c)
		m.systemctl("stop etcd")
		expectStage(m, c, stage{IsOpen: true})

		do(m, provision.ApplyChange, c)
		expect.Equal(t, "quota", m1.quota(), largerQuota)

		do(m, provision.UndoChange, c)
		expect.Equal(t, "unit", read(t, host.UnitFile), before)
		expect.Equal(t, "quota afterwards", m1.quota(), defaultQuota)
		expectStage(m, c, stage{HasProcess: true})
	})
}

func TestSettingThatKeepsEtcdDownIsUndone(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		before := read(t, host.UnitFile)
		refusal(m, provision.PlanChange, m1.change(map[string]string{"quota-backend-bytes": "3GiB"}), "etcd refuses a setting")

		c := m1.change(map[string]string{"heartbeat-interval": "90"}) // only a start compares it with the election timeout
		expectStage(m, c, stage{HasProcess: true})
		err := errorOf(m, provision.ApplyChange, c, "--heartbeat-interval[90ms]")
		expect.Equal(t, "etcd exits", errors.Is(err, host.ErrExits), true)
		expectStage(m, c, stage{IsOpen: true})

		do(m, provision.UndoChange, c)
		m1.await()
		expect.Equal(t, "unit", read(t, host.UnitFile), before)
	})
}

func TestUndoKeepsAnEditByHand(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		c := m1.change(setQuota)
		do(m, provision.ApplyChange, c)
		edited := read(t, host.UnitFile) + "LimitNOFILE=40000\n"
		write(t, host.UnitFile, edited)

		do(m, provision.UndoChange, c)
		expect.Equal(t, "unit", read(t, host.UnitFile), edited)
	})
}

func TestPlainRestartHappensOnceForACommand(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		c, first := m1.change(nil), m1.pid()
		do(m, provision.ApplyChange, c)
		m1.await()
		second := m1.pid()
		expect.Equal(t, "has restarted", second != first, true)
		refusal(m, provision.UndoChange, c, "it has no file to put back")
		do(m, provision.ConfirmChange, c)

		do(m, provision.ApplyChange, c)
		expect.Equal(t, "process after a repeated command", m1.pid(), second)

		do(m, provision.ForgetChange, none)
		expectStage(m, c, stage{HasProcess: true})
	})
}

func TestUpgradeReplacesTheProgramAndIsUndone(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		released := read(t, releasedEtcd)
		isNew := func(program string) bool {
			info, err := os.Stat(program)
			expect.NoError(t, err)
			return info.Size() > int64(len(released))
		}
		running := func() string { return fmt.Sprintf("/proc/%d/exe", m1.pid()) }
		write(t, do(m, provision.Look, otherPeerURL).Etcd.StagedProgram(), released+"another build")
		expect.Contains(t, do(m, provision.StageEtcd, ""), "3.7.")
		c := m1.change(nil)
		c.Upgrades = true
		expectStage(m, c, stage{HasProcess: true})

		do(m, provision.ApplyChange, c)
		m1.await()
		expect.Equal(t, "is new: installed, running, previous",
			[]bool{isNew(provision.Program), isNew(running()), isNew(provision.Program + ".previous")}, []bool{true, true, false})
		expectStage(m, c, stage{IsApplied: true, IsOpen: true, HasProcess: true})

		do(m, provision.UndoChange, c)
		m1.await()
		expect.Equal(t, "is new: installed, running", []bool{isNew(provision.Program), isNew(running())}, []bool{false, false})
	})
}

func TestArchiveIsNotStagedAsEtcd(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		_, err := provision.StageEtcd.On(t.Context(), m, "")
		expect.Equal(t, "is missing", errors.Is(err, os.ErrNotExist), true)

		write(t, provision.Etcd{}.StagedProgram(), "\x1f\x8b")
		expect.Contains(t, fail.Hint(errorOf(m, provision.StageEtcd, "", "the new etcd does not run")), "pass the unpacked etcd")
	})
}
