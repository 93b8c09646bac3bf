package membership

// All returns a goal that reaches the given goals in order. The goals must come from this package.
func All(goals ...Goal) Goal {
	var all sequence
	for _, g := range goals {
		all = append(all, g.(goal).decider)
	}
	return goal{all}
}

type sequence []decider

func (all sequence) resolve(o *Observation) (_ decider, err error) {
	resolved := make(sequence, len(all))
	for i, d := range all {
		resolved[i], err = d.resolve(o)
		if err != nil {
			return nil, err
		}
	}
	return resolved, nil
}

func (all sequence) next(o *Observation) (Step, bool, error) {
	for _, d := range all {
		if s, found, err := d.next(o); found || err != nil {
			return s, found, err
		}
	}
	return Step{}, false, nil
}
