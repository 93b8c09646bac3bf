package quorum

// Check returns a [*Refusal] if a step is not safe. A safe step can be committed and leaves the cluster working,
// provided that s is still accurate when the step takes effect.
//
// [During] returns how many members may fail during the step. [State.NeedsLock] reports whether other operators have to wait.
//
// Check accepts an even number of voters; see [Count.EvenCost].
func Check(s State, step Step) error {
	broken := firstBrokenRule(rules, s, step)
	if broken == nil {
		return nil
	}

	return &Refusal{
		Step: step, Reason: broken.reason, Members: broken.offenders(newChange(s, step)),
		Remedy: remedy(s, step), State: s,
	}
}

// rule is a safety condition that steps of a given kind must meet.
type rule struct {
	kind      Kind // empty if the rule applies to every kind of step
	reason    Reason
	isBroken  func(*change) bool
	offenders func(*change) []ID // returns the members that break the rule
}

// change is a step together with the cluster state before the step.
type change struct {
	State
	step   Step
	member Member // the step's target; zero if the cluster has no such member
	found  bool
}

func newChange(s State, step Step) *change {
	member, found := s.Member(step.ID)
	return &change{s, step, member, found}
}

// rules lists all safety rules. Only the first broken rule is reported, so the order matters: operator mistakes come
// first, then cluster problems, then member problems, and finally the effects of the step.
var rules = []rule{
	{"", NotAChange, notAChange, nobody},
	{Promote, NoSuchMember, noSuchMember, target},
	{Remove, NoSuchMember, noSuchMember, target},
	{Update, NoSuchMember, noSuchMember, target},
	{MoveLeader, NoSuchMember, noSuchMember, target},
	{Promote, NotALearner, func(c *change) bool { return !c.member.Learner }, target},
	{MoveLeader, NotAVoter, func(c *change) bool { return c.member.Learner }, target},
	{MoveLeader, AlreadyLeader, isLeader, target},
	{"", NoQuorum, func(c *change) bool { return !c.Count().canCommit() }, votersMissing},
	{"", NoLeader, noLeader, nobody},
	{AddLearner, PendingMember, func(c *change) bool { return len(learners(c)) > 0 }, learners},
	{AddLearner, CorruptLeader, corruptLeader, leader},
	{AddLearner, VoterDown, func(c *change) bool { return len(votersDown(c)) > 0 }, votersDown},
	{Promote, NotStarted, notStarted, target},
	{Promote, NotAnswering, notAnswering, target},
	{Promote, NotCaughtUp, notCaughtUp, target},
	{Promote, CorruptMember, corrupt, target},
	{MoveLeader, NotStarted, notStarted, target},
	{MoveLeader, NotAnswering, notAnswering, target},
	{MoveLeader, NotCaughtUp, notCaughtUp, target},
	{MoveLeader, CorruptMember, corrupt, target},
	{Remove, LastVoter, lastVoter, target},
	{Remove, IsLeader, isLeader, target},
	{Promote, LosesQuorum, losesQuorum, votersDownAfter},
	{Remove, LosesQuorum, losesQuorum, votersDownAfter},
	{Remove, VoterDown, wastesTolerance, votersDown},
	{Update, LosesQuorum, losesQuorum, votersDownAfter},
}

// firstBrokenRule returns the first rule that the step breaks, or nil if the step is safe.
func firstBrokenRule(rules []rule, s State, step Step) *rule {
	c := newChange(s, step)

	for i := range rules {
		if r := &rules[i]; (r.kind == "" || r.kind == step.Kind) && r.isBroken(c) {
			return r
		}
	}
	return nil
}

func notAChange(c *change) bool {
	switch c.step.Kind {
	case AddLearner, Promote, Remove, Update, MoveLeader:
		return false
	default:
		return true
	}
}

func noSuchMember(c *change) bool { return !c.found }
func notStarted(c *change) bool   { return !c.member.Started }
func notAnswering(c *change) bool { return !c.member.Answers }
func notCaughtUp(c *change) bool  { return !c.member.CaughtUp }
func corrupt(c *change) bool      { return c.member.Corrupt }
func lastVoter(c *change) bool    { return !c.member.Learner && c.Count().Voters == 1 }
func isLeader(c *change) bool     { return c.Leader == c.step.ID }

func noLeader(c *change) bool {
	leader, found := c.Member(c.Leader)
	canLead := found && !leader.Learner && leader.Answers
	return c.Leader == 0 || !canLead
}

func corruptLeader(c *change) bool {
	leader, _ := c.Member(c.Leader)
	return leader.Corrupt
}

// losesQuorum reports whether the cluster would lack a quorum after the step. An update is treated as the loss of the
// member, because the new peer URLs may be wrong. The package comment explains the exception for removing an unhealthy
// member.
func losesQuorum(c *change) bool {
	after := c.After(c.step).Count()

	switch {
	case c.step.Kind == Promote:
		return after.Tolerates() < 0
	case c.member.Learner:
		return false // learners do not vote
	case c.step.Kind == Update && len(c.Members) == 1:
		return false // a sole member has no peers that use its peer URLs
	case c.step.Kind == Remove && !c.member.Able():
		return !after.canCommit()
	default:
		return after.Tolerates() < 0
	}
}

// wastesTolerance reports whether the step removes a healthy voter while another voter is unhealthy. Removing the
// unhealthy voter instead would let the cluster survive one more failure.
func wastesTolerance(c *change) bool {
	return !c.member.Learner && c.member.Able() && len(votersDown(c)) > 0
}

func nobody(*change) []ID   { return nil }
func target(c *change) []ID { return []ID{c.step.ID} }
func leader(c *change) []ID { return []ID{c.Leader} }

func learners(c *change) []ID {
	return c.idsWhere(func(m Member) bool { return m.Learner })
}

// votersMissing returns the voters that cannot help to commit a change.
func votersMissing(c *change) []ID {
	return c.idsWhere(func(m Member) bool { return !m.Learner && !m.canVote() })
}

// votersDown returns the unhealthy voters, including corrupt voters.
func votersDown(c *change) []ID {
	return c.idsWhere(func(m Member) bool { return !m.Learner && !m.Able() })
}

// votersDownAfter returns the voters that are unhealthy after the step, except for the step's target.
func votersDownAfter(c *change) []ID {
	return c.After(c.step).idsWhere(func(m Member) bool { return !m.Learner && !m.Able() && m.ID != c.step.ID })
}

// idsWhere returns the IDs of the members for which match returns true.
func (s State) idsWhere(match func(Member) bool) []ID {
	var ids []ID
	for _, m := range s.Members {
		if match(m) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
