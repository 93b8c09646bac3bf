package recovery

import (
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
)

// kubeadmClients are the common names of the etcd client certificates that kubeadm issues on a new host.
var kubeadmClients = []string{"kube-apiserver-etcd-client", "kube-etcd-healthcheck-client"}

// checkEtcdLogin refuses to restore data with authentication enabled if no host could log in afterward. Without a
// login, the other members could not join. Only user names are checked, not passwords.
func (v *View) checkEtcdLogin(s *source) error {
	users := s.state.Users
	voters := v.where(func(h *Host) bool { return v.shouldVote(h, s) })
	mayLogIn := func(h *Host) bool {
		return intersect(h.Etcd.Logins, users) || v.isBare(h) && intersect(kubeadmClients, users)
	}
	if len(users) == 0 || len(voters) < 2 || slices.ContainsFunc(voters, mayLogIn) {
		return nil
	}

	return fail.WithHint(fail.Usagef("the data have authentication enabled, and etcdha has no credentials for any of their users"),
		"add --user NAME for a user with the root role, and --password-file FILE\n"+
			"without the password, restore all members step by step: see docs/restore.md#restore-a-backup")
}
