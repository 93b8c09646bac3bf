// Package drill simulates the loss of members in a temporary cluster, and recovers as an operator would: it replaces
// a member, restarts an etcd, and salvages the remaining data after the loss of a majority. A client reads and
// writes during each failure, so that the result shows the effect on the cluster's users.
package drill

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/rehearsal"
)

type drill struct {
	rehearsal.Options // used for both the original and the rebuilt cluster
}

// Add appends the drill's simulated failures to the stages of a rehearsal. Afterward, the cluster no longer serves requests.
func Add(o *rehearsal.Options) error {
	if o.Members < 3 {
		return fail.Usagef("--drill needs --members 3 or 5, so that a majority survives the simulated loss of a member")
	}

	d := &drill{*o}
	o.Then = append(o.Then,
		rehearsal.Stage{Name: "lost follower", Run: d.loseFollower},
		rehearsal.Stage{Name: "lost leader", Run: d.loseLeader},
		rehearsal.Stage{Name: "lost majority", Run: d.loseMajority},
	)
	return nil
}

// observationTime is how long the client uses the cluster before and after a failure, so that its requests show the difference.
const observationTime = 2 * time.Second

// play simulates one failure. While a test client uses the cluster, play kills the members in victims, and then calls the
// function recovery. It stops the client and returns it, so that the caller can read the client's request statistics.
func (d *drill) play(
	ctx context.Context, c *throwaway.Cluster, name string, victims []*throwaway.Server, recovery func() error,
) (*client, error) {
	client, err := newClient(ctx, c, name, d.Now)
	if err != nil {
		return nil, err
	}
	defer client.stop()
	if err := timer.Sleep(ctx, observationTime); err != nil {
		return nil, err
	}

	for _, m := range victims {
		c.KillMember(m)
	}
	if err := timer.Sleep(ctx, observationTime); err != nil {
		return nil, err
	}

	if err := recovery(); err != nil {
		return nil, err
	}
	return client, timer.Sleep(ctx, observationTime)
}

// loseFollower simulates the loss of a follower and its disk, and replaces the follower with a new member.
func (d *drill) loseFollower(ctx context.Context, c *throwaway.Cluster) (string, error) {
	members, err := leaderFirst(ctx, c)
	if err != nil {
		return "", err
	}
	lost := members[len(members)-1]

	var took time.Duration
	var added *throwaway.Server
	client, err := d.play(ctx, c, "follower", []*throwaway.Server{lost}, func() (err error) {
		start := d.Now()
		added, err = d.replace(ctx, c, lost)
		took = d.Now().Sub(start)
		return err
	})
	if err != nil {
		return "", err
	}

	if _, err := client.countLostWrites(ctx, c, math.MaxInt64); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s; %s was replaced by %s in %.1f s", client, lost.Name, added.Name, took.Seconds()), nil
}

// replace replaces the lost member, as "etcdha member replace" does, and starts the new member.
func (d *drill) replace(ctx context.Context, c *throwaway.Cluster, lost *throwaway.Server) (*throwaway.Server, error) {
	if err := os.RemoveAll(lost.DataDir); err != nil {
		return nil, err
	}

	endpoints := clientURLs(c.Members)
	added, err := c.NewMember(fmt.Sprintf("m%d", len(c.Members)+1))
	if err != nil {
		return nil, err
	}

	etcd := membership.Connect(c.Config(), d.Now)
	defer etcd.Close()

	executor := membership.Executor{
		Client: etcd, Endpoints: endpoints, Who: string(drillCommand), Now: d.Now,
		OnStep: func(_ context.Context, e membership.Event) error {
			if e.Step != membership.EventStart || !added.Exited() {
				return nil
			}
			return c.Join(added, e.Start.InitialCluster)
		},
	}
	if _, err := executor.Run(ctx, membership.Replace(lost.Name, added.Name, []string{added.PeerURL})); err != nil {
		return nil, fmt.Errorf("replace %s: %w", lost.Name, err)
	}

	c.Members = slices.DeleteFunc(c.Members, func(m *throwaway.Server) bool { return m == lost })
	return added, nil
}

// loseLeader kills the leader, and restarts it with its data.
func (d *drill) loseLeader(ctx context.Context, c *throwaway.Cluster) (string, error) {
	members, err := leaderFirst(ctx, c)
	if err != nil {
		return "", err
	}

	client, err := d.play(ctx, c, "leader", members[:1], func() error {
		if err := c.StartMember(members[0]); err != nil {
			return err
		}

		ctx, cancel := context.WithTimeout(ctx, cmp.Or(d.BootTimeout, rehearsal.DefaultBootTimeout))
		defer cancel()
		return c.WaitReady(ctx)
	})
	if err != nil {
		return "", err
	}

	if _, err := client.countLostWrites(ctx, c, math.MaxInt64); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s; %s was started again", client, members[0].Name), nil
}

// leaderFirst returns the cluster's members, with the current leader first.
func leaderFirst(ctx context.Context, c *throwaway.Cluster) ([]*throwaway.Server, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*requestTimeout)
	defer cancel()
	if err := c.WaitReady(ctx); err != nil {
		return nil, err
	}

	etcd, err := dial(c)
	if err != nil {
		return nil, err
	}
	defer etcd.Close()

	for {
		members := slices.Clone(c.Members)
		for i, m := range members {
			status, err := etcd.Status(ctx, m.ClientURL)
			if err != nil {
				return nil, err
			}
			if status.Leader == status.Header.MemberId {
				members[0], members[i] = members[i], members[0]
				return members, nil
			}
		}

		// No member claims to be the leader, so the leader has just changed. Try again.
		if err := timer.Sleep(ctx, 100*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// drillCommand is the command that runs a drill.
const drillCommand advice.Command = "etcdha restore rehearse --drill"
