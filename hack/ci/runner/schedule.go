package main

import (
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/hack/ci/suite"
)

// schedule runs all jobs of a step, also after a failure. The waits have no limit of their own, because each job has one.
func schedule(step suite.Step, run func(suite.Job) error) error {
	var group errgroup.Group
	group.SetLimit(step.Width)
	results := make([]error, len(step.Jobs))
	for i, job := range step.Jobs {
		group.Go(func() error {
			results[i] = run(job)
			return nil
		})
	}
	_ = group.Wait() // results has the errors
	return errors.Join(results...)
}
