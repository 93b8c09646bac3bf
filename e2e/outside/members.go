package main

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/membership"
)

// observe asks each member for its state.
func observe(ctx context.Context, config membership.EtcdConfig) (*membership.Observation, error) {
	client := membership.Connect(config, time.Now)
	defer client.Close()

	return membership.Observe(ctx, client, membership.ObserveOptions{Endpoints: config.Endpoints, Now: time.Now})
}

// showMembers prints the health of each member.
func showMembers(ctx context.Context) error {
	seen, err := observe(ctx, etcdConfig())
	if err != nil {
		return err
	}

	for _, m := range seen.Listed() {
		fmt.Printf("member %s: %s\n", m.Label(), seen.Health(m))
	}
	return nil
}

// change takes the steps to a goal. A step that puts quorum at risk is refused.
func change(ctx context.Context, goal membership.Goal) error {
	config := etcdConfig()
	client := membership.Connect(config, time.Now)
	defer client.Close()

	executor := membership.Executor{Client: client, Endpoints: config.Endpoints, Who: "example", OnStep: printStep, Now: time.Now}
	_, err := executor.Run(ctx, goal)
	return err
}

// printStep prints a step that has taken effect, or how to start a new member's etcd.
func printStep(_ context.Context, event membership.Event) error {
	if event.Start != nil {
		fmt.Printf("start %s with --initial-cluster=%s\n", event.Member.Name, event.Start.InitialCluster)
		return nil
	}

	fmt.Println(event.Step, event.Member.Name)
	return nil
}
