package initcmd

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/provision"
)

// A reportingHost answers every request with its report.
type reportingHost struct {
	remote.Files
	report provision.Report
	holder *remote.Holder
}

func (h *reportingHost) Run(context.Context, remote.Request, func(string)) (string, error) {
	printed, err := json.Marshal(h.report)
	return string(printed), err
}

func (h *reportingHost) Lock(_ context.Context, self remote.Holder) (remote.Holder, bool, error) {
	if h.holder != nil {
		return *h.holder, false, nil
	}
	h.holder = &self
	return remote.Holder{}, true, nil
}

func (*reportingHost) Close() {}

func TestHostsWithOneNameAreRefusedBeforeAnyChange(t *testing.T) {
	own, err := os.Hostname()
	expect.NoError(t, err)

	for named, want := range map[string]struct{ isRefused, warns bool }{
		"a,b":       {},
		"a,a2":      {},
		"nat,a":     {},
		"clone":     {isRefused: true},
		"a,like-a":  {isRefused: true},
		"a,serving": {warns: true},
	} {
		hosts := map[string]*reportingHost{
			"":        {report: provision.Report{Name: own}},
			"clone":   {report: provision.Report{Name: own}},
			"a":       {report: provision.Report{Name: "host-a"}},
			"b":       {report: provision.Report{Name: "host-b"}},
			"like-a":  {report: provision.Report{Name: "host-a"}},
			"serving": {report: provision.Report{Name: "host-a", HasService: true}},
		}
		hosts["nat"], hosts["a2"] = hosts[""], hosts["a"]

		var out strings.Builder
		s := &setup{initOptions: new(initOptions), Call: &cmdline.Call{Stderr: &out}, out: &out}
		s.session = &remote.Session{
			Holder: remote.Holder{Operator: "ann", Since: time.Unix(1, 0)},
			IsHere: func(_ context.Context, name string) bool { return name == "localhost" },
			Dial:   func(_ context.Context, d remote.Destination) (remote.Host, error) { return hosts[d.Host], nil },
		}
		expect.NoError(t, s.hosts.Set(named))

		expect.Equal(t, named+": is refused", errors.Is(s.logIn(t.Context()), fail.ErrUnsafe), want.isRefused)
		expect.Equal(t, named+": warns", strings.Contains(out.String(), "would count as one"), want.warns)
	}
}

func TestADryRunNamesAFailedLogin(t *testing.T) {
	var out strings.Builder
	s := &setup{initOptions: new(initOptions), Call: &cmdline.Call{Stderr: &out}, out: &out}
	s.DryRun = true
	s.session = &remote.Session{
		IsHere: func(context.Context, string) bool { return false },
		Dial: func(context.Context, remote.Destination) (remote.Host, error) {
			return nil, fail.WithHint(errors.New("no route to host"), "start the host")
		},
	}
	expect.NoError(t, s.hosts.Set("dead"))

	expect.NoError(t, s.logIn(t.Context()))
	expect.Contains(t, out.String(), "dead would not be set up", "no route to host", "start the host")
}
