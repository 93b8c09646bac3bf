package main

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestRoundTripsDoNotDependOnTheSpeedOfTheMachine(t *testing.T) {
	const workers, requestsOfEach = 8, 5

	synctest.Test(t, func(t *testing.T) {
		l := newLockstep(quietTime)
		last := make([]int, workers)

		var client sync.WaitGroup
		for worker := range workers {
			client.Go(func() {
				for range requestsOfEach {
					time.Sleep(time.Duration(worker) * quietTime / (2 * workers)) // a slow client
					l.pass(func(trip int) {
						last[worker] = trip
						time.Sleep(time.Duration(worker) * time.Second) // a slow server
					})
				}
			})
		}
		client.Wait()

		expect.Equal(t, "round trips of the fastest worker", last[0], requestsOfEach)
		expect.Equal(t, "round trips of the slowest worker", last[workers-1], requestsOfEach)
	})
}
