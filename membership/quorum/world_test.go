package quorum

import "slices"

// slot is the place of a member in a world: role and condition in the lower bits, marks above.
type slot uint16

const (
	gone slot = iota
	// Each condition has one problem, so that only one rule applies.
	unstarted
	silent
	behind
	rotten // corrupt
	up

	conditionBits slot = 7
	votesBit      slot = 8
)

// Marks of a slot: the operators whose step has it as the target, and the accounts in which its failure is
// counted.
const (
	aimedAt   slot = 16 // shifted by the operator
	counted   slot = 64 // shifted by the account
	allCounts      = counted | counted<<1 | counted<<2
)

func (s slot) condition() slot { return s & conditionBits }
func (s slot) votes() bool     { return s&votesBit != 0 }

// with returns the slot with another condition.
func (s slot) with(condition slot) slot { return s&^conditionBits | condition }

// account is how many more failures a step tolerates after its observation. It is negative if there were
// more. A failure is counted once; a mark shows that.
type account int8

// void is an account after too many failures: no promise holds any more.
const void account = -1

// Accounts: one for the pending step of each operator, and one for the last step that took effect.
const (
	operators = 2
	current   = operators
)

const slots = 7

// world is a cluster and its operators. It is comparable. Canonical worlds that differ only in names are
// equal.
type world struct {
	slots    [slots]slot
	pending  [operators]int8 // index in kinds of the pending step, which was judged safe; 0 for none
	accounts [operators + 1]account
}

// kinds has the steps that operators take.
var kinds = []Kind{"", AddLearner, Promote, Remove, Update, MoveLeader}

func (w *world) canonical() {
	slices.Sort(w.slots[:])
}

// state returns the world as an observer sees it. The id of a member is the number of its slot, from 1. The
// caller chooses the leader.
func (w *world) state() State {
	var s State
	for i, slot := range w.slots {
		if condition := slot.condition(); condition != gone {
			s.Members = append(s.Members, Member{
				ID: ID(i + 1), Learner: !slot.votes(), Started: condition != unstarted,
				Answers: condition != silent, CaughtUp: condition != behind, Corrupt: condition == rotten,
			})
		}
	}
	return s
}

// lost reports whether no majority of the voters works.
func (w *world) lost() bool {
	voters, works := 0, 0
	for _, slot := range w.slots {
		if slot.votes() {
			if slot.condition() == up {
				works |= 1 << voters
			}
			voters++
		}
	}
	return !someMajorityWorks[voters][works]
}

// promised reports whether there should still be a quorum, according to the last step or a pending one.
func (w *world) promised() bool {
	if w.accounts[current] != void {
		return true
	}
	for op := range operators {
		if w.pending[op] != 0 && w.accounts[op] != void {
			return true
		}
	}
	return false
}

// fail lets a member fail. The failure is counted if the member votes, or is about to be promoted.
func (w *world) fail(i int, how slot) {
	w.slots[i] = w.slots[i].with(how)
	counts := w.slots[i].votes()
	for op := range operators {
		if w.slots[i]&(aimedAt<<op) != 0 && kinds[w.pending[op]] == Promote {
			counts = true
		}
	}
	if !counts {
		return
	}

	for a := range w.accounts {
		if w.accounts[a] != void && w.slots[i]&(counted<<a) == 0 {
			w.accounts[a]--
			w.slots[i] |= counted << a
			if w.accounts[a] == void {
				w.clear(counted << a)
			}
		}
	}
}

// clear removes a mark everywhere.
func (w *world) clear(mark slot) {
	for i := range w.slots {
		w.slots[i] &^= mark
	}
}

// intend makes a step pending that was judged in the current world. Each step has to tolerate at least no
// failure.
func (w *world) intend(op int, step Step, during Count) {
	w.pending[op] = int8(slices.Index(kinds, step.Kind))
	w.accounts[op] = account(max(0, during.Tolerates()))
	if step.ID != 0 {
		w.slots[step.ID-1] |= aimedAt << op
	}
}

// forget removes the pending step of an operator.
func (w *world) forget(op int) {
	w.pending[op] = 0
	w.accounts[op] = void
	w.clear(aimedAt<<op | counted<<op)
}

// act applies the pending step to the current world. The server refuses only impossible steps. With shared
// accounts, a step of the other operator that was judged before gets no greater account.
func (w *world) act(op, room int, shared bool) {
	w.copyAccount(op, current)
	other := 1 - op
	if shared && w.pending[other] != 0 && w.accounts[op] < w.accounts[other] {
		w.copyAccount(op, other)
	}

	target := slices.IndexFunc(w.slots[:], func(s slot) bool { return s&(aimedAt<<op) != 0 })
	kind := kinds[w.pending[op]]
	w.forget(op)
	switch {
	case kind == AddLearner && w.members() < room:
		w.slots[slices.Index(w.slots[:], gone)] = unstarted
	case target < 0: // the target was removed, or no slot is free
	case kind == Promote:
		w.slots[target] |= votesBit
	case kind == Remove:
		w.slots[target] = gone
	case kind == Update && w.slots[target].condition() == up && w.members() > 1:
		w.slots[target] = w.slots[target].with(silent)
	}
}

func (w *world) members() (n int) {
	for _, slot := range w.slots {
		if slot != gone {
			n++
		}
	}
	return n
}

func (w *world) copyAccount(from, to int) {
	w.accounts[to] = w.accounts[from]
	for i := range w.slots {
		w.slots[i] &^= counted << to
		if w.slots[i]&(counted<<from) != 0 {
			w.slots[i] |= counted << to
		}
	}
}
