package rollout

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

// restarting is the state of a host that etcdha member restart changes.
type restarting struct {
	version              string
	isRenewed, isExpired bool
	restarts             int
	note                 *fakeNote
	notice               *provision.Notice
}

type fakeNote struct {
	change   string
	isOpen   bool
	oldFlags []string
}

const (
	newVersion = "3.6.17"
	fatalFlag  = "--log-level=fatal-for-etcd"
)

func certificateUntil(t *testing.T, end time.Time) []byte {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	expect.NoError(t, err)
	template := &x509.Certificate{NotAfter: end}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	expect.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func (h *fakeHost) restartStep(name string, request []byte) (any, error) {
	switch name {
	case "find-renewable":
		return h.renewable(), nil
	case "reissue":
		return certificateUntil(h.site.t, h.site.Now().AddDate(1, 0, 0)), nil
	case "renew":
		h.isExpired = false
	case "stage-etcd":
		return newVersion, nil
	case "plan-change":
		return h.plan(decode[provision.Change](request)), nil
	case "post-notice":
		notice := decode[provision.Notice](request)
		h.notice = &notice
		return provision.Posted{IsChanged: h.note != nil, IsOpen: h.note != nil && h.note.isOpen}, nil
	case "remove-notice":
		h.notice = nil
	case "apply-change":
		h.apply(decode[provision.Change](request))
	case "confirm-change":
		h.note.isOpen = false
		return h.report != nil, nil
	case "undo-change":
		h.flags, h.note = h.note.oldFlags, nil
		h.restart()
	case "forget-change":
		h.note, h.notice = nil, nil
	case "set-for-kubeadm":
		c, before := decode[provision.KubeadmChange](request), h.site.kubeadm
		wanted := strings.Join(withSettings(nil, c.Settings), " ")
		if !c.IsDryRun {
			h.site.kubeadm = wanted
		}
		return before != wanted, nil
	default:
		return nil, errors.New("unknown step " + name)
	}
	return nil, nil
}

func (h *fakeHost) renewable() []*provision.Renewable {
	c := &provision.Renewable{Expires: h.site.Now().AddDate(0, 0, 7), OfMember: h.flags != nil, OfApiserver: h.report != nil}
	if c.CertFile = "/pki/" + h.name + ".crt"; h.isExpired {
		c.Expires = h.site.Now().Add(-time.Hour)
	}
	return []*provision.Renewable{c}
}

func withSettings(flags []string, settings map[string]string) []string {
	flags = slices.Clone(flags)
	for name, value := range settings {
		flags = slices.DeleteFunc(flags, func(flag string) bool { return strings.HasPrefix(flag, "--"+name+"=") })
		if value != "" {
			flags = append(flags, "--"+name+"="+value)
		}
	}
	return flags
}

func idOf(c provision.Change) string { return fmt.Sprint(c.Settings, len(c.Certificates), c.Upgrades) }

func (h *fakeHost) plan(c provision.Change) provision.ChangePlan {
	runs, isOpen := !slices.Contains(h.flags, fatalFlag), h.note != nil && h.note.isOpen
	p := provision.ChangePlan{Flags: withSettings(h.flags, c.Settings), HasProcess: runs, OldVersion: h.version}
	isNoted := h.note != nil && h.note.change == idOf(c)
	p.IsOpen, p.IsApplied = isOpen && (isNoted || !runs), isNoted
	if len(c.Settings) > 0 {
		p.IsApplied = slices.Equal(p.Flags, h.flags)
	}
	if !slices.Equal(p.Flags, h.flags) {
		p.Files = []string{"etcd.service"}
	}
	p.IsApplied = p.IsApplied && p.HasProcess
	return p
}

func (h *fakeHost) apply(c provision.Change) {
	p := h.plan(c)
	if p.IsApplied {
		return
	}
	if !p.IsOpen {
		h.note = &fakeNote{isOpen: true, oldFlags: h.flags}
	}
	h.note.change, h.flags = idOf(c), p.Flags
	if h.isRenewed = h.isRenewed || len(c.Certificates) > 0; c.Upgrades {
		h.version = newVersion
	}
	h.restart()
}

func (h *fakeHost) restart() {
	if h.owner.Member == 0 {
		return
	}
	id := quorum.ID(h.owner.Member).String()
	h.restarts++
	if h.site.Stop(id); !h.site.HasQuorum() {
		h.site.t.Errorf("the restart of %s has cost quorum: %s", h.name, h.site.Cluster)
	}
	if !slices.Contains(h.flags, fatalFlag) {
		h.site.Start(id)
	}
}
