package cronjobs

import "sync"

// Steps holds the results of the steps that the attempts of one run have completed; see [Step]. The zero value is ready to use.
type Steps struct{ results sync.Map }

type stepResult[T any] struct {
	value T
	err   error
}

// Step calls do, unless an earlier attempt of the run has completed the step with this name. It then returns the earlier result.
//
// A step is complete if it has succeeded, or if a retry would not help, as with a damaged backup.
func Step[T any](run Run, name string, do func() (T, error)) (T, error) {
	if run.Steps == nil {
		return do()
	}
	if stored, ok := run.Steps.results.Load(name); ok {
		earlier := stored.(stepResult[T])
		return earlier.value, earlier.err
	}

	value, err := do()
	if err == nil || isFinal(run.Job, err) {
		run.Steps.results.Store(name, stepResult[T]{value, err})
	}
	return value, err
}
