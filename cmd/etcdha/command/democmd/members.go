package democmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// connection returns the client configuration for the running members.
func (d *demo) connection() etcdclient.Config {
	config := d.live.Config()
	config.Endpoints = nil
	for _, m := range d.live.Members {
		if !m.Exited() {
			config.Endpoints = append(config.Endpoints, m.ClientURL)
		}
	}
	return config
}

// change changes the membership until it reaches goal, as the member commands do.
func (d *demo) change(ctx context.Context, goal membership.Goal) (*membership.Observation, error) {
	config := d.connection()
	etcd := membership.Connect(config, cmdline.Now)
	defer etcd.Close()

	e := membership.Executor{
		Client: etcd, Endpoints: config.Endpoints, Who: cmdline.Operator(), Now: cmdline.Now, OnStep: d.onStep,
		// Some etcd 3.5 versions can forget a promotion when they are upgraded to 3.6. The demo never upgrades its etcd, so
		// it can promote learners on any version.
		PromotesOnOldEtcd: true,
	}
	return e.Run(ctx, goal)
}

func (d *demo) onStep(_ context.Context, e membership.Event) error {
	switch e.Step {
	case string(quorum.Remove):
		d.ok("removed %s", e.Member.Name)
	case string(quorum.AddLearner):
		d.ok("added %s as a learner, which does not count for quorum", e.Member.Name)
	case membership.EventStart:
		return d.live.Join(d.serverAt(e.Member.PeerURLs), e.Start.InitialCluster)
	case string(quorum.Promote):
		d.ok("promoted %s to a voter after it had caught up", e.Member.Name)
	}
	return nil
}

func (d *demo) refuseRemoval(ctx context.Context) error {
	d.live.KillMember(d.live.Members[2])
	d.print(console.Red, "gone", "m3 was killed")

	d.client.SetEndpoints(d.connection().Endpoints...)
	if err := d.client.write(ctx, clientv3.OpPut("/demo/alive", "")); err != nil { // m3 may have been the leader
		return fmt.Errorf("wait for a leader: %w", err)
	}

	_, err := d.change(ctx, membership.Remove("m2"))
	if _, refused := errors.AsType[*quorum.Refusal](err); !refused {
		return errors.Join(errors.New("expected the removal of m2 to be refused"), err)
	}

	d.ok("refused: %v", err)
	return nil
}

func (d *demo) replaceMember(ctx context.Context) error {
	const prefix = "/demo/replace/"
	m4, err := d.live.NewMember("m4")
	if err != nil {
		return err
	}

	writes, err := d.client.writeDuring(ctx, prefix, func() error {
		o, err := d.change(ctx, membership.Replace("m3", m4.Name, []string{m4.PeerURL}))
		if err == nil {
			d.ok("%s", o.Summary())
		}
		return err
	})
	if err != nil {
		return err
	}

	onlyM4, err := d.live.Config().Dial(m4.ClientURL)
	if err != nil {
		return err
	}
	defer onlyM4.Close()

	if err := (client{onlyM4}).checkWrites(ctx, prefix, writes); err != nil {
		return err
	}
	d.ok("all %d acknowledged writes were read back from m4", writes)
	return nil
}

// manifest is a sample static pod of kube-apiserver. The demo edits it, but never runs it.
const manifest = `apiVersion: v1
kind: Pod
metadata: {name: kube-apiserver, namespace: kube-system}
spec:
  containers:
  - name: kube-apiserver
    image: registry.k8s.io/kube-apiserver
    command:
    - kube-apiserver
    - --etcd-servers=%s
`

func (d *demo) manifestFile() string { return filepath.Join(d.live.Dir, "kube-apiserver.yaml") }

func (d *demo) writeManifest() error {
	return os.WriteFile(d.manifestFile(), fmt.Appendf(nil, manifest, strings.Join(d.connection().Endpoints, ",")), 0o600)
}

// rewire writes the present members to the manifest, and prints the change if there is one.
func (d *demo) rewire(ctx context.Context) error {
	before, err := host.ReadServers(d.manifestFile())
	if err != nil {
		return err
	}

	etcd := controlplane.Open(d.connection(), "", membership.ObserveOptions{Now: cmdline.Now})
	defer etcd.Close()

	var observed *apiserver.Membership
	err = retry(ctx, func(ctx context.Context) (err error) {
		observed, err = etcd.Observe(ctx)
		return err
	})
	if err != nil {
		return err
	}

	wish := apiserver.Wish{Current: before.Servers, Members: observed.Members, Topology: apiserver.External, Secure: true}
	choice, err := apiserver.Choose(wish)
	if err != nil || apiserver.SameServers(before.Servers, choice.Servers) {
		return err
	}

	if err := new(apiserver.Site).Write(before, choice.Servers); err != nil {
		return err
	}
	after, err := host.ReadServers(d.manifestFile())
	if err != nil {
		return err
	}

	d.ok("changed --etcd-servers in %s:", filepath.Base(after.Path))
	fmt.Fprintln(console.Verbatim(d.Stdout), console.Paint(d.Stdout, console.Red, "      - "+strings.Join(before.Servers, ",")))
	fmt.Fprintln(console.Verbatim(d.Stdout), console.Paint(d.Stdout, console.Green, "      + "+strings.Join(after.Servers, ",")))
	return nil
}
