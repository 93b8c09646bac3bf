package rollout

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

// checkServiceFiles returns an error if a new host lacks a path that the service's backups include. Its service would otherwise
// fail only after the member is promoted. While a member is down, the new voter matters more, and the plan gets a warning instead.
func (r *Rollout) checkServiceFiles(ctx context.Context, w *Work) error {
	isDegraded := slices.ContainsFunc(r.seen.Members, func(m membership.Member) bool { return m.Status == nil })

	for _, a := range r.serviceArrivals() {
		if !a.isPending {
			continue
		}

		created := r.createdOn(a)
		needed := slices.DeleteFunc(slices.Clone(r.local.KeptPaths), func(kept string) bool {
			return slices.ContainsFunc(created, func(name string) bool { return isWithin(name, kept) || isWithin(kept, name) })
		})
		if len(needed) == 0 {
			continue
		}

		missing, err := provision.FindMissing.On(ctx, a.host, needed)
		if err != nil {
			return err
		}
		if len(missing) == 0 {
			continue
		}

		err = fail.Usagef("%s lacks %s, which the backups include", a.host, strings.Join(missing, ", "))
		if !isDegraded {
			return fail.WithHint(err, "copy that to the new host, or remove it from the setting files in the service's configuration on %s", r.local)
		}
		w.warn(err.Error() + ". Its service cannot be set up until you copy that")
	}
	return nil
}

// createdOn returns the files and directories that the change creates on a new member's host.
func (r *Rollout) createdOn(a *arrival) []string {
	if a.IsNode {
		all := append(kubeadm.Kubeconfigs(), host.CertificatesDir(), "/var/lib/kubelet")
		for _, name := range kubeadm.Pods() {
			all = append(all, staticpod.InPlace(name))
		}
		for _, f := range r.model.node.Files {
			all = append(all, f.Path)
		}
		return all
	}

	all := append(slices.Collect(maps.Keys(a.member.Shared)), a.member.Binary)
	for _, f := range a.member.Files {
		all = append(all, f.Path)
	}
	for _, c := range a.member.Certificates {
		all = append(all, c.CertFile, c.KeyFile)
	}
	return all
}

// isWithin reports whether name is dir itself, or a path below it.
func isWithin(name, dir string) bool {
	return dir != "" && strings.HasPrefix(path.Clean(name)+"/", strings.TrimSuffix(path.Clean(dir), "/")+"/")
}
