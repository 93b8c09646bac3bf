package rollout

import (
	"cmp"
	"context"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
)

var (
	// setting matches NAME=VALUE. It allows no characters that systemd, a shell or YAML would interpret.
	setting = regexp.MustCompile(`^-{0,2}([a-z][a-z0-9-]*)=([\w.,:/=@+\[\]-]*)$`)

	// fixedSetting matches the settings that a restart must not change. They determine the member's identity and the
	// location of its data.
	fixedSetting = regexp.MustCompile(`^(name|data-dir|wal-dir|config-file|version)=|^force-new-cluster=[1tT]`)
)

// ParseSettings reads settings of the form NAME=VALUE. Its error is a [fail.ErrUsage].
func ParseSettings(pairs []string) (map[string]string, error) {
	settings := make(map[string]string)
	for _, pair := range pairs {
		found := setting.FindStringSubmatch(pair)
		if found == nil {
			return nil, fail.WithHint(fail.Usagef("%q is not NAME=VALUE, or has spaces or special characters", pair),
				"use the name of etcd's flag, as in quota-backend-bytes=8589934592; NAME= removes a setting")
		}
		if fixedSetting.MatchString(found[1] + "=" + found[2]) {
			return nil, fail.WithHint(fail.Usagef("a restart must not change --%s: the member could lose its data or its cluster", found[1]),
				"replace the member instead: %s", advice.Command("etcdha member replace --help"))
		}

		settings[found[1]] = found[2]
	}
	return settings, nil
}

func (t *hostTask) describeSettings() string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(t.change.Settings)) {
		words = append(words, "set --"+name+"="+t.change.Settings[name])
		if t.change.Settings[name] == "" {
			words[len(words)-1] = "remove --" + name
		}
	}
	return strings.Join(words, " and ") + " in " + strings.Join(t.Files, ", ")
}

// hasOwnAddress reports whether a comma-separated list of URLs contains a host-specific address.
func hasOwnAddress(value string) bool {
	return slices.ContainsFunc(etcdclient.Hosts(strings.Split(value, ",")...), func(host string) bool {
		return !ipaddress.IsLoopback(host) && !net.ParseIP(host).IsUnspecified()
	})
}

// sharedSettings returns the requested settings that are valid for every host.
func (r *Restarts) sharedSettings() map[string]string {
	shared := maps.Clone(r.Settings)
	maps.DeleteFunc(shared, func(name, value string) bool {
		mayBeOwn := strings.HasSuffix(name, "-file") || strings.HasSuffix(name, "-urls")
		return hasOwnAddress(value) || mayBeOwn && len(r.tasks) < len(r.seen.Listed())
	})
	return shared
}

// planSettings validates the requested settings, and plans the steps after the last restart: disarming the NOSPACE
// alarm and updating kubeadm's configuration.
func (r *Restarts) planSettings(ctx context.Context, w *Work) error {
	first := r.tasks[0].host
	shared := r.sharedSettings()
	values := slices.Collect(maps.Values(r.Settings))
	if slices.ContainsFunc(values, hasOwnAddress) && len(r.tasks) > 1 {
		return fail.WithHint(fail.Usagef("a URL with the address of one host cannot be set for several members"), "name one member")
	}

	if err := r.checkQuota(); err != nil {
		return err
	}
	if r.endsAlarm() {
		w.add(first, "disarm the NOSPACE alarm, if every member has room")
	}

	if !first.isStackedNode() {
		return nil
	}
	if len(shared) < len(r.Settings) {
		w.warn("kubeadm's configuration has no URLs or files for single nodes: kubeadm upgrade undoes them, unless you give it a patch")
	}
	if len(shared) == 0 {
		return nil
	}

	differs, err := provision.SetForKubeadm.On(ctx, first, provision.KubeadmChange{Settings: shared, IsDryRun: true})
	// Plan the update even if the dry run has failed, because the Kubernetes API may be down until the restarts are done.
	if differs || err != nil {
		r.kubeadm = first
		w.add(first, "change kubeadm's configuration, so that kubeadm upgrade keeps this for all nodes")
	}
	return ctx.Err()
}

// checkQuota refuses a quota that would stop all writes at once.
func (r *Restarts) checkQuota() error {
	value, isSet := r.Settings[etcdflags.Quota]
	quota, _ := strconv.ParseInt(value, 0, 64) // etcd has already validated the value

	for _, t := range r.due() {
		m := r.seen.Member(t.member.ID)
		if !isSet || m.Status == nil {
			continue
		}

		after := membership.Status{DBSize: m.Status.DBSize, DBSizeQuota: cmp.Or(quota, etcdflags.DefaultQuota)}
		if after.Full() {
			return fail.WithHint(fail.Unsafef("the db on %s has %d bytes, so this quota would stop all writes", m.Label(), after.DBSize),
				"set a higher quota, in bytes")
		}
	}
	return nil
}

func (r *Restarts) endsAlarm() bool {
	_, isSet := r.Settings[etcdflags.Quota]
	return isSet && r.seen.Alarmed(membership.NoSpace)
}

func (r *Restarts) disarm(ctx context.Context) error {
	if !r.endsAlarm() {
		return nil
	}

	for _, m := range r.seen.Listed() {
		if !hasRoom(m) {
			r.leaveToUser("the NOSPACE alarm stays until %s has room, too", m.Label())
			return nil
		}
	}

	r.Progress.Doing(disarmStep)
	client := r.Connect()
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()

	for _, a := range r.seen.Alarms {
		if leader := r.seen.Member(r.seen.Leader); a.Type == membership.NoSpace && leader != nil {
			if err := client.Disarm(ctx, leader.Endpoint, a); err != nil {
				return err
			}
		}
	}

	return r.observe(ctx)
}

func (r *Restarts) setForKubeadm(ctx context.Context) error {
	switch {
	case r.kubeadm == nil:
		return nil
	case len(r.seen.Alarms) > 0:
		r.leaveToUser("repeat the command after the alarm has ended, so that it changes kubeadm's configuration")
		return nil
	}

	r.Progress.Doing(kubeadmStep)
	return r.await(ctx, "the API has not taken the change yet", func() error {
		_, err := provision.SetForKubeadm.On(ctx, r.kubeadm, provision.KubeadmChange{Settings: r.sharedSettings()})
		return err
	})
}
