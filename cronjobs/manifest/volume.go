package manifest

import (
	"regexp"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
)

// nfsExport matches SERVER:/PATH in the syntax of the mount command. An IPv6 address must be in brackets.
var nfsExport = regexp.MustCompile(`^(?:([-.\w]+)|\[([0-9a-fA-F:.]+)\]):(/|/[^/].*)$`)

// storeVolumes converts o.Claim or o.NFS to the chart's "storeVolumes" value.
func (o Options) storeVolumes(c *config.File) (map[string]any, error) {
	if o.Claim == "" && o.NFS == "" {
		return map[string]any{}, nil
	}

	source, err := o.volumeSource()
	if err != nil {
		return nil, err
	}

	directories := slices.DeleteFunc(slices.Clone(c.Stores), func(s config.Store) bool { return !s.IsDirectory() })
	switch len(directories) {
	case 0:
		return nil, fail.WithHint(fail.Usagef("the volume from --pvc or --nfs has no mount path: none of the stores is a directory"),
			"add a store that is a directory, such as /var/backups/etcd. The pods then mount the volume at that directory\n"+
				"for a CronJob that backs up only to the volume, pass --schedule, and omit both --store and --config")
	case 1:
		return map[string]any{directories[0].Name: source}, nil
	}
	return nil, fail.WithHint(fail.Usagef("%d stores are directories, but the volume from --pvc or --nfs can be used for only one store",
		len(directories)),
		"use only one directory as a store, or set storeVolumes in the Helm chart")
}

// volumeSource returns o.Claim or o.NFS as a volume source for a pod spec.
func (o Options) volumeSource() (map[string]any, error) {
	if o.NFS == "" {
		return map[string]any{"persistentVolumeClaim": map[string]any{"claimName": o.Claim}}, checkName("PersistentVolumeClaim", o.Claim)
	}
	if o.Claim != "" {
		return nil, fail.WithHint(fail.Usagef("a store cannot be both a PersistentVolumeClaim and an NFS export"),
			"give either --pvc or --nfs")
	}

	parts := nfsExport.FindStringSubmatch(o.NFS)
	if parts == nil {
		return nil, fail.WithHint(fail.Usagef("invalid NFS export %q", o.NFS), "write SERVER:/PATH, such as 192.0.2.30:/exports/etcd")
	}
	return map[string]any{"nfs": map[string]any{"server": parts[1] + parts[2], "path": parts[3]}}, nil
}
