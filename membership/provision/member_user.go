package provision

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/membership/host"
)

// withOwnUser returns m with the user from the host's existing unit, if the host keeps that unit.
func (m Member) withOwnUser(ctx context.Context) Member {
	if m.IsOwn {
		m.User, m.Group = host.Etcd().User(ctx), ""
		m.UID, m.GID = 0, 0
	}
	return m
}

// AccountsForUnit returns the user and the group for a unit that etcdha generates, or "" for root.
//
// An id has no name if only a container's image knows the account. systemd does not start a unit with such an id, so the new host
// gets an account with the usual name.
func (m *Model) AccountsForUnit() (user, group string) {
	if m.Image != "" || m.User == "" {
		return "", ""
	}

	user, group = m.User, m.Group
	if isID(user) {
		user = "etcd"
	}
	if isID(group) {
		group = user
	}
	return user, group
}

// isID reports whether an account is given by its number.
func isID(account string) bool { return account != "" && strings.Trim(account, "0123456789") == "" }

func (m Member) isRoot() bool { return m.User == "" || m.User == "root" }

// missingAccounts returns the etcd user and group that must be created. A result is "" if the account exists or is a numeric id.
func (m Member) missingAccounts(ctx context.Context) (user, group string) {
	if m.isRoot() {
		return "", ""
	}
	isMissing := func(database, name string) bool {
		return name != "" && !isID(name) && run(ctx, "getent", database, name) != nil
	}

	if isMissing("passwd", m.User) {
		user = m.User
	}
	if isMissing("group", cmp.Or(m.Group, user)) {
		group = cmp.Or(m.Group, user)
	}
	return user, group
}

// createUser creates the missing user and group of etcd.
//
// It reuses the UID and GID of the existing member if they are free. An automatically assigned UID might collide with the UID of
// the etcdha service, which must be the same on all hosts that share a directory store.
func (m Member) createUser(ctx context.Context) error {
	user, group := m.missingAccounts(ctx)
	if group != "" {
		if err := run(ctx, "groupadd", append(idFlag(ctx, "group", "--gid", m.GID), "--system", group)...); err != nil {
			return err
		}
	}

	if user == "" {
		return nil
	}
	args := append(idFlag(ctx, "passwd", "--uid", m.UID), "--system", "--no-create-home", "--shell=/sbin/nologin")
	return run(ctx, "useradd", append(args, "--gid="+cmp.Or(m.Group, user), user)...)
}

// idFlag returns the flag that asks for an id. It returns nothing if the id is 0, or an account in the database has it.
func idFlag(ctx context.Context, database, flag string, id uint64) []string {
	if id == 0 || run(ctx, "getent", database, fmt.Sprint(id)) == nil {
		return nil
	}
	return []string{fmt.Sprint(flag, "=", id)}
}

// keysForUser returns the key files that must be given to the etcd user. It omits keys that another program may also use.
func (m Member) keysForUser(ctx context.Context) (keys []string) {
	for _, c := range m.Certificates {
		if m.isRoot() || c.IsOfClient || slices.Contains(keys, c.KeyFile) {
			continue
		}

		var user, group string
		if info, err := os.Stat(c.KeyFile); err == nil && c.Issued == nil {
			user, group = ownersOf(ctx, info)
		}

		isOfRoot := user == "" && group == ""
		if user != m.User && (isOfRoot || host.IsNamedAfterEtcd(c.KeyFile)) {
			keys = append(keys, c.KeyFile)
		}
	}
	return keys
}
