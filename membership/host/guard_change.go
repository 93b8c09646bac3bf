package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// apiRestartTimeout is how long failed calls to the Kubernetes API are retried. The user may just have run "etcdha member
// guard" on another host, and the kube-apiserver there may still be restarting as a result.
const apiRestartTimeout = time.Minute

// Stages shows the progress of a change.
type Stages interface {
	Doing(stage string)
	Waiting(why string)
	Done(result string)
}

// A Guard changes the etcd of this host so that it refuses to start without its data.
// Set all exported fields, and call [Guard.Plan] before the other methods.
type Guard struct {
	Setup      *etcdflags.Setup
	KubeClient func() (*apiserver.KubeClient, error) // returns nil without a kubeconfig
	Now        func() time.Time

	ShowDiff func(name string, before, after []byte)
	Warn     func(advice.Hint)
	Advise   func(advice.Hint)

	member   *membership.Member // the member on this host
	path     string             // the file to change, or "" if it needs no change
	old, new []byte

	// kubeadm is the client through which kubeadm's ClusterConfiguration is updated. It is nil if no update is needed.
	kubeadm *apiserver.KubeClient

	// stacked is the manifest or unit of this host's kube-apiserver. It is set only if that kube-apiserver is ready and uses
	// no etcd but the local one.
	stacked *etcdservers.File
}

// Member returns the member that runs on this host.
func (g *Guard) Member() *membership.Member { return g.member }

// HasChanges reports whether a file or kubeadm's configuration has to change.
func (g *Guard) HasChanges() bool { return g.path != "" || g.kubeadm != nil }

// Restarts reports whether the change restarts etcd. Only a static pod restarts; a changed unit takes effect at the next start.
func (g *Guard) Restarts() bool { return g.path != "" && g.Setup.Image != "" }

// Plan computes and shows the changes. It returns an error if [membership.Restart] would refuse the restart.
func (g *Guard) Plan(ctx context.Context, o *membership.Observation, report Stages) error {
	g.member = Here(g.Setup, o)
	if g.member == nil {
		return fail.WithHint(fail.Unsafef(
			"cannot identify the etcd defined in %s. Either it is not running as a member of this cluster, or its files cannot be read",
			g.Setup.Path), "to see which members are running, run as root: %s", advice.MemberStatus)
	}
	if health := o.Health(g.member); health != membership.Healthy {
		return fail.WithHint(fail.Unsafef("%s is not healthy (%s)", g.member.Label(), health), "%s", advice.MemberStatus)
	}

	if err := g.planChanges(ctx, report); err != nil || !g.Restarts() {
		return err
	}

	warning, err := membership.CheckRestart(o, g.member.ID)
	if warning != "" {
		g.Warn(advice.Prose(warning))
	}
	if err != nil {
		return err
	}

	if f := FindAPIServer(); f != nil && IsStacked(f) && APIServerReady(ctx, f) == nil {
		g.stacked = f
		g.Warn(advice.Prose("kube-apiserver on this host uses only this etcd, " +
			"so it will restart too, and be unavailable for about half a minute"))
	}
	return nil
}

// planChanges computes the changes, and shows them in the order in which [Guard.Apply] makes them.
func (g *Guard) planChanges(ctx context.Context, report Stages) error {
	path, guarded, err := Guarded(g.Setup, g.member)
	isDone := path == "" && err == nil
	if refusal := CheckManageable(g.Setup); refusal != nil && !isDone {
		return fail.ReplaceHint(refusal, "set --initial-cluster-state=existing, and list only this member in --initial-cluster\n%s",
			fail.Hint(refusal))
	}
	if err != nil {
		return err
	}

	if path != "" {
		g.old, err = textfile.Read(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a drop-in may not exist yet
			return err
		}
		g.path = path
		g.new = []byte(guarded)
	}

	if err := g.planKubeadm(ctx, report); err != nil || path == "" {
		return err
	}

	g.ShowDiff(path, g.old, g.new)
	if i := etcdflags.OfHost("/").Installer; i != nil {
		g.Warn(advice.Hintf("each run of %s overwrites this file, so run %s again afterwards", i.Name, advice.Command("etcdha member guard")))
	}
	return nil
}

// planKubeadm computes and shows the change to kubeadm's configuration, from which kubeadm upgrade regenerates the manifest.
func (g *Guard) planKubeadm(ctx context.Context, report Stages) error {
	if g.Setup.Image == "" {
		return nil
	}

	client, err := g.KubeClient()
	if err != nil {
		return err
	}
	if client == nil {
		if g.path != "" {
			g.Advise(advice.Prose("no kubeconfig was found: if kubeadm manages this cluster, kubeadm upgrade will undo the change below. " +
				"To prevent that, pass --kubeconfig FILE, so that etcdha can also update kubeadm's configuration"))
		}
		return nil
	}

	for began := g.Now(); ; {
		_, err := client.ChangeClusterConfiguration(ctx, func(before string) (string, error) {
			after, err := GuardedByKubeadm(before)
			if err == nil && after != before {
				g.kubeadm = client
				g.ShowDiff("kubeadm's configuration in the cluster", []byte(before), []byte(after))
			}
			return before, err
		})
		switch {
		case err == nil, errors.Is(err, apiserver.ErrNoKubeadm):
			return nil
		case ctx.Err() != nil, !fail.Hint(err).IsZero(), g.Now().Sub(began) >= apiRestartTimeout: // an error with a hint needs user action
			return err
		}

		report.Waiting(timer.Reason("the API does not answer yet", err, g.Now().Sub(began)))
		_ = timer.Sleep(ctx, time.Second) // the next attempt notices a canceled ctx
	}
}

// Apply makes the changes that [Guard.Plan] has computed. If the changes restart etcd, the caller must set the fields Client,
// Observe, Who and Wait of options. Apply sets the other fields.
//
// Apply updates kubeadm's configuration first and restarts etcd afterward. The update needs a working kube-apiserver, and
// that kube-apiserver may depend on this host's etcd.
func (g *Guard) Apply(ctx context.Context, control *Control, options membership.RestartOptions, report Stages) error {
	if g.kubeadm != nil {
		report.Doing("change kubeadm's configuration in the cluster")
		if _, err := g.kubeadm.ChangeClusterConfiguration(ctx, GuardedByKubeadm); err != nil {
			return err
		}
	}

	if g.Restarts() {
		return g.restart(ctx, control, options, report)
	}
	if g.path == "" {
		return nil
	}

	report.Doing("write " + g.path)
	if err := g.write(g.old, g.new); err != nil {
		return err
	}
	return ReloadUnits(ctx)
}

// restart writes the new manifest, and waits until etcd and its stacked apiserver have restarted.
func (g *Guard) restart(ctx context.Context, control *Control, options membership.RestartOptions, report Stages) error {
	replace := func(stage string, before, after []byte) error {
		report.Doing(stage + " " + g.path)
		isWritten := false
		err := control.RestartWith(ctx, ProgramOf(g.Setup), func() error {
			err := g.write(before, after)
			isWritten = err == nil
			return err
		})

		if !isWritten {
			return err
		}
		// Only print this error. The later wait for etcd's health decides whether the restart failed.
		if err != nil && ctx.Err() == nil {
			report.Done(text.Error(err))
		}
		return nil
	}

	options.Member = g.member.ID
	options.Change = func() error { return replace("write", g.old, g.new) }
	options.Undo = func() error {
		err := replace("restore", g.new, g.old)
		// The restart with the old manifest has failed, possibly before the file was written. Put the old contents back
		// anyway.
		if err != nil {
			return errors.Join(err, g.write(g.new, g.old))
		}
		return nil
	}
	options.Process = func() int { return Process(g.member.Status.ClusterID, g.member.ID) }
	options.Waiting = report.Waiting

	err := membership.Restart(ctx, options)
	switch {
	case ctx.Err() != nil:
		g.Advise(advice.Hintf("check whether etcd on %s has become healthy with its new manifest: %s", g.member.Label(), advice.MemberStatus))
	case errors.Is(err, membership.ErrTakenBack):
		return fail.WithHint(err, "to see why etcd did not start: %s", advice.Command("tail /var/log/pods/kube-system_etcd-*/etcd/*.log"))
	case err == nil && g.stacked != nil:
		return control.AwaitAPIServer(ctx, g.stacked)
	}
	return err
}

// write replaces the contents of g.path with after. It fails if the current contents differ from before, because somebody
// else has then edited the file.
func (g *Guard) write(before, after []byte) error {
	data, err := textfile.Read(g.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !bytes.Equal(data, before) {
		return fail.WithHint(fmt.Errorf("%s was changed while this command was running", g.path), "review the file, then repeat the command")
	}
	return WriteFile(g.path, string(after))
}
