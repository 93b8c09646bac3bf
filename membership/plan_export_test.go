package membership

// Play returns the observation that a plan expects after a step.
func Play(o *Observation, s Step) *Observation {
	s.ID = o.idOf(s)
	return o.After(s)
}
