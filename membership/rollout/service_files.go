package rollout

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/provision"
)

// checkServiceFiles returns an error if a new host lacks a path that the service's backups include. Its service would otherwise
// fail only after the member is promoted.
func (r *Rollout) checkServiceFiles(ctx context.Context, _ *Work) error {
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
		if len(missing) > 0 {
			return fail.WithHint(fail.Usagef("the backups include %s, which %s lacks", strings.Join(missing, ", "), a.host),
				"copy that to the new host, or remove it from the setting files in the service's configuration on %s", r.local)
		}
	}
	return nil
}

// createdOn returns the files and directories that the change creates on a new member's host.
func (r *Rollout) createdOn(a *arrival) []string {
	if a.IsNode {
		all := []string{"/etc/kubernetes", "/var/lib/kubelet"}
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
