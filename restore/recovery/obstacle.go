package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// obstacle returns the problem that prevents the host's etcd from working with the peers, or nil. It reports only
// problems that no recovery step can fix.
func (v *View) obstacle(h *Host, peers []*Host) error {
	err := v.failed[h.Destination]
	if err == nil {
		err = h.certificateErr()
	}
	if err == nil {
		err = h.observeErr()
	}
	if err == nil {
		err = h.prepareErr()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}

	for _, peer := range peers {
		if err := h.linkErr(peer); err != nil {
			return err
		}
		if err := peer.linkErr(h); err != nil {
			return err
		}
	}
	return nil
}

// prepareErr returns the reason why etcd or kube-apiserver on the host would fail to restart, or nil.
func (h *Host) prepareErr() error {
	if h.Unmovable != nil {
		return h.Unmovable
	}
	if h.Etcd.Unmanageable != nil {
		return fail.As(fail.ErrUnsafe, h.Etcd.Unmanageable.Err())
	}
	return cmp.Or(h.Etcd.AddressErr, h.Unprepared).Err()
}

// observeErr returns the reason why the state of the host's etcd is unknown, or nil.
func (h *Host) observeErr() error {
	if h.Etcd.PathErr != nil && h.Etcd.Unmanageable != nil { // a script may hide the directories
		return h.prepareErr()
	}
	if h.canRenew() { // renewing the certificates will fix ClientErr
		return h.Etcd.PathErr.Err()
	}
	return cmp.Or(h.Etcd.PathErr, h.Etcd.ClientErr).Err()
}

// linkErr returns an error if h cannot connect to the peer URL of another host.
func (h *Host) linkErr(to *Host) error {
	url := first(to.Etcd.PeerURLs)
	link := h.Links[url]
	isRefused := link.State == Rejected || link.State == OtherCA
	err := fmt.Errorf("%s cannot reach %s at %s: %s", h.Name, to.Name, url, link.Err)

	switch {
	case h == to:
	case link.State == Blocked, link.State == Closed && to.Links[url].State == Answers:
		return fail.WithHint(err, "fix the network or the firewall between the hosts")
	case isRefused && !h.canRenew() && !to.canRenew():
		return fail.WithHint(err, "compare the peer certificates and the clocks of both hosts")
	}
	return nil
}

// checkUnreachablePeers returns an error if the hosts in group cannot connect to enough members to form a quorum. The
// quorum may need members that run on hosts to which etcdha cannot log in. Such a member counts only if a host in group
// can connect to its peer URL.
func (v *View) checkUnreachablePeers(s *State, group []*Host) (err error) {
	isConnected := func(m dbfile.Member) bool {
		if !v.unreachableOf(m).isUpIn(s) {
			return slices.ContainsFunc(group, func(h *Host) bool { return h.Etcd.Data.Member == m.ID })
		}

		peer := &Host{Name: m.Name, Etcd: Etcd{PeerURLs: m.PeerURLs}}
		return slices.ContainsFunc(group, func(h *Host) bool {
			linkErr := h.linkErr(peer)
			err = cmp.Or(err, linkErr)
			return linkErr == nil
		})
	}

	if s.isMajority(isConnected) {
		return nil
	}
	return err
}

// connectedGroup returns the largest group of hosts whose members can work together, and an error that explains why the
// other hosts are excluded. The search is greedy, but is exact if the network is split into disjoint parts.
func (v *View) connectedGroup(hosts []*Host) (best []*Host, err error) {
	for i := range hosts {
		var group []*Host
		for _, h := range slices.Concat(hosts[i:], hosts[:i]) {
			if v.obstacle(h, group) == nil {
				group = append(group, h)
			}
		}
		if len(group) > len(best) {
			best = group
		}
	}

	for _, h := range hosts {
		err = errors.Join(err, v.obstacle(h, best))
	}
	return filter(hosts, func(h *Host) bool { return slices.Contains(best, h) }), err
}

// checkFreeSpace returns an error unless the host has disk space for a db of size bytes in addition to its old data.
func (h *Host) checkFreeSpace(size int64) error {
	const wal = 128 << 20 // size of the first two WAL files
	if h.Etcd.WALDir != "" && h.Etcd.WALFree < wal {
		return fail.WithHint(fmt.Errorf("%s has less than %s free for %s", h.Name, humanize.IBytes(wal), h.Etcd.WALDir),
			"free up space on that disk")
	}

	if need := size + size/16 + wal; h.Free < need {
		return fail.WithHint(fmt.Errorf("%s has %s free on disk, but the data needs %s", h.Name,
			humanize.IBytes(uint64(h.Free)), humanize.IBytes(uint64(need))),
			"free up space on the disk that holds %s; earlier recoveries leave old data in member.* directories", h.Etcd.DataDir)
	}
	return nil
}
