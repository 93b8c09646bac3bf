package membership_test

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

func TestTemplateCopiesWhatIsNotParticularToAHost(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	typed := strings.Fields("etcd --name m1 --data-dir /srv/etcd --force-new-cluster --enable-pprof --log-level warn --log-level error " +
		"--listen-metrics-urls=http://127.0.0.1:2381,http://192.0.2.1:2381 --discovery-srv=example.org")
	template := membership.Template{
		CommandLine: typed, Flags: append([]string{"--corrupt-check-time=1h"}, typed[1:]...),
		Variables: []string{"GOGC=50"}, Directives: []string{"User=etcd"},
	}

	n := template.NewMember(observe(t, c), c.ID("m1"), "m4", []string{url(4)})
	for form, own := range map[string]string{membership.RenderSystemd: "\nUser=etcd\n", membership.RenderStaticPod: "env:"} {
		text, err := n.Render(form)
		expect.NoError(t, err)
		expect.Contains(t, text, own, "--name=m4", "--data-dir=/srv/etcd", "--enable-pprof=true", "--log-level=error", "GOGC",
			"--listen-metrics-urls=http://127.0.0.1:2381,http://192.0.2.4:2381", "ETCD_CORRUPT_CHECK_TIME")
		for _, word := range []string{"force-new-cluster", "discovery", "192.0.2.1", "--corrupt-check-time"} {
			if strings.Contains(text, word) {
				t.Errorf("%s is in\n%s", word, text)
			}
		}
	}
}

// etcd 3.7 exits on an experimental flag of 3.5, but only warns of a variable that it does not know.
func TestExperimentalFlagsOfANewMemberAreVariables(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	typed := strings.Fields("etcd --name=m1 --experimental-initial-corrupt-check=true")
	n := membership.Template{CommandLine: typed, Flags: typed[1:]}.NewMember(observe(t, c), c.ID("m1"), "m4", []string{url(4)})
	for _, form := range []string{membership.RenderSystemd, membership.RenderFlags} {
		text, err := n.Render(form)
		expect.NoError(t, err)
		expect.Contains(t, text, "ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true")
		if strings.Contains(text, "--experimental") {
			t.Errorf("the flag is in\n%s", text)
		}
	}
}

func TestPathsOfANewMemberNameItsOwnHost(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	typed := strings.Fields("etcd --name=m1 --data-dir=/data/node1/etcd --peer-cert-file=/ssl/node1.pem")
	template := membership.Template{CommandLine: typed, Flags: typed[1:], Hostname: "node1", NewHostname: "node4"}

	text, err := template.NewMember(observe(t, c), c.ID("m1"), "m4", []string{"https://192.0.2.4:2380"}).Render(membership.RenderFlags)
	expect.NoError(t, err)
	expect.Contains(t, text, "--data-dir=/data/node4/etcd", "--peer-cert-file=/ssl/node4.pem")
}
