package crontab

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

var cloneStories = flag.Uint64("clone-stories", 1, "how many seeds to play for each kind of db, from -crontab-seed on")

const month = 30 * day

// A machine has a member, which may be off, and the crontab.
type machine struct {
	*member
	isOn  bool
	last  backup
	saved time.Time
}

// Two machines have one crontab. The second is a copy from a random night, and each is on or off at random. For 30 days after the last
// save of a machine, that backup is in the store, and restore latest gives it, asks, or names it.
func TestTwoMachinesWithOneCrontab_long(t *testing.T) {
	for story := *seed; story < *seed+*cloneStories; story++ {
		t.Run(fmt.Sprint("Kubernetes/", story), func(t *testing.T) { newSite(t, story).playTwoMachines() })
		t.Run(fmt.Sprint("large plain db/", story), func(t *testing.T) { newPlainSite(t, 1000+story).playTwoMachines() })
	}
}

func (s *site) playTwoMachines() {
	machines := []*machine{{member: s.member, isOn: true}}
	cloned, lastSwitch := 1+s.random.IntN(4), 7+s.random.IntN(6)
	for night := range lastSwitch + 32 {
		s.now = s.now.Truncate(day).Add(day + 2*time.Hour)
		if night == cloned {
			machines = append(machines, &machine{member: s.copyDisk()})
		}
		if night >= cloned && night <= lastSwitch {
			s.switchSome(machines, night == lastSwitch)
		}
		if night > lastSwitch && !slices.Contains([]int{1, 2, 3, 10, 24, 28, 31}, night-lastSwitch) { // only time passes
			continue
		}
		for _, i := range s.random.Perm(len(machines)) {
			if m := machines[i]; m.isOn {
				s.runCrontab(m)
				s.Logf("night %d: machine %d saves %s", night, i, m.last.id)
			}
		}
		s.expectLastBackups(machines)
	}
}

// switchSome switches machines on or off. In the end, exactly one goes on.
func (s *site) switchSome(machines []*machine, isEnd bool) {
	survivor := s.random.IntN(len(machines))
	for i, m := range machines {
		switches := s.random.IntN(3) == 0
		if isEnd {
			switches = m.isOn != (i == survivor)
		}
		switch {
		case !switches:
			continue
		case m.isOn:
			m.stop()
		default:
			s.start(m.member)
		}
		m.isOn = !m.isOn
	}
}

// runCrontab lets prune find the etcd of its machine, as it does without flags.
func (s *site) runCrontab(m *machine) {
	for range s.random.IntN(3) {
		s.work(m.member)
	}
	m.saved = s.now
	m.last = s.save(m.member)
	s.Setenv("ETCDHA_ENDPOINTS", m.url)
	s.must(pruneLine, s.store)
	s.Setenv("ETCDHA_ENDPOINTS", nowhere)
}

func (s *site) expectLastBackups(machines []*machine) {
	out, err := s.restoreLatest()
	asks := errors.Is(err, fail.ErrUsage)
	var restored map[string]bool
	if !asks {
		s.check(err)
		restored = s.restoredKeys()
	}

	for i, m := range machines {
		if s.now.Sub(m.saved) > month {
			continue
		}
		if !s.has(m.last) {
			s.check(fmt.Errorf("the last backup of machine %d, %s, is gone", i, m.last.id))
		}
		if !asks && !restored[m.last.key] && !strings.Contains(out, m.last.id) {
			s.check(fmt.Errorf("latest neither gives nor names the last backup of machine %d, %s:\n%s", i, m.last.id, out))
		}
	}
}

// A machine that gets a new address looks like a copy. The price is one backup for each address, for a month.
func TestNewAddressesCostAFewBackups_long(t *testing.T) {
	s := newSite(t, 1)
	var before []backup
	for range 3 {
		s.night(s.member)
		before = append(before, s.night(s.member))
		s.changeAddress()
	}
	var newest backup
	for range 4 {
		newest = s.night(s.member)
	}
	s.expectBackups(6)
	if plan := s.must(pruneLine, s.store); strings.Count(plan, "addresses changed") != 3 {
		t.Errorf("prune does not say why it keeps three backups:\n%s", plan)
	}
	out, err := s.restoreLatest()
	s.expectRestored(newest, out, err)
	if n := strings.Count(out, "addresses changed"); n != 1 {
		t.Errorf("got %d warnings about changed addresses, want 1:\n%s", n, out)
	}
	e2etest.ExpectAll(t, out, before[0].id, before[1].id, before[2].id)
	s.must("etcdha snapshot delete %s --store %s", before[1].id, s.store)
	s.expectBackups(5)

	s.now = s.now.Add(month)
	s.night(s.member)
	s.expectBackups(3)
	if out, err := s.restoreLatest(); err != nil || strings.Contains(out, "addresses changed") {
		t.Errorf("after a month: %v\n%s", err, out)
	}
}

// Production and its copy save in turn, and then one falls silent. Either can have saved first, and so have the elder lineage.
func TestOnlyASilentOriginalIsAwaited_long(t *testing.T) {
	for name, c := range map[string]struct{ copySavesFirst, originalDies, isAccepted bool }{
		"the elder original dies":   {originalDies: true},
		"the younger original dies": {originalDies: true, copySavesFirst: true},
		"the copy is accepted":      {originalDies: true, isAccepted: true},
		"the younger copy ends":     {},
		"the elder copy ends":       {copySavesFirst: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1)
			s.night(s.member)
			original, clone := &machine{member: s.member}, &machine{member: s.copyDisk()}
			s.start(clone.member)
			first, second, silent, survivor := original, clone, clone, original
			if c.copySavesFirst {
				first, second = clone, original
			}
			if c.originalDies {
				silent, survivor = original, clone
			}
			for _, gap := range []time.Duration{day, 20 * day, 20 * day, day, day} { // the split is long ago
				s.now = s.now.Add(gap)
				for range 3 {
					s.work(second.member) // a copy that is behind would be suspicious
				}
				s.runCrontab(first)
				s.runCrontab(second)
			}
			for _, days := range []time.Duration{9, 1, 19} {
				s.now = s.now.Add(days * day)
				s.runCrontab(survivor)
			}
			if c.originalDies {
				s.expectLineGives(s.refusal(), "etcdha restore "+silent.last.id, silent.last)
				if c.isAccepted {
					s.must("%s", s.printedLine(s.refusal(), "etcdha snapshot accept "+survivor.last.id))
				} else {
					s.now = s.now.Add(2 * day)
					s.runCrontab(survivor)
				}
			}
			out, err := s.restoreLatest()
			s.expectRestored(survivor.last, out, err)
			expect.Contains(t, out, silent.last.id)
		})
	}
}

// Staging got its own name before its first backup.
func TestACopyWithItsOwnNameIsNoSuccessor_long(t *testing.T) {
	s := newSite(t, 1)
	s.night(s.member)
	staging := s.copyDisk()
	s.start(staging)
	production := s.save(s.member)
	for range 3 {
		s.now = s.now.Add(day)
		s.save(staging, "--cluster=staging")
	}
	out, err := s.restoreLatest()
	if err != nil || !s.hasRestored(production) {
		t.Fatalf("a copy that began later: %v\n%s", err, out)
	}

	production = s.night(s.member)
	for range 3 {
		s.now = s.now.Add(day)
		s.save(staging, "--cluster=staging")
	}
	out, err = s.restoreLatest()
	s.expectRestored(production, out, err)
	expect.Omits(t, out, "staging")
}
