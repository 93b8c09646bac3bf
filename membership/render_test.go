package membership_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// added returns a member that was added to three voters.
func added(t *testing.T, name string) membership.StartedMember {
	t.Helper()
	o := observe(t, membershiptest.New(t, threeVoters+"\nm4 learner never-started id=deadbeef00000004"))
	return membership.NewMember(o, 0xdeadbeef00000004, name)
}

// The environment equals the output of etcdctl member add, which scripts parse.
func TestEnvironmentMatchesEtcdctl(t *testing.T) {
	const want = `ETCD_NAME="m4"
ETCD_INITIAL_CLUSTER="m1=https://192.0.2.1:2380,m2=https://192.0.2.2:2380,m3=https://192.0.2.3:2380,m4=https://192.0.2.4:2380"
ETCD_INITIAL_ADVERTISE_PEER_URLS="https://192.0.2.4:2380"
ETCD_INITIAL_CLUSTER_STATE="existing"
`
	if got := added(t, "m4").Environment(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// A shell reads the lines correctly, and executes nothing in a name.
func TestShellReadsEnvironment(t *testing.T) {
	for _, name := range []string{"m4", "m 4", "$(echo run)", "`echo run`", `a"b`, `a\b`, "a'b", "$HOME", "!1", "ümlaut"} {
		n := added(t, name)
		out, err := exec.Command("sh", "-euc", n.Environment()+`printf '%s\n%s' "$ETCD_NAME" "$ETCD_INITIAL_CLUSTER"`).CombinedOutput()
		if want := name + "\n" + n.InitialCluster; err != nil || string(out) != want {
			t.Errorf("%s: the shell has\n%s\nwant\n%s (%v)", n.Environment(), out, want, err)
		}
	}
}

func TestRenderFlags(t *testing.T) {
	const want = `# If an old member ran on this host, remove its unit or manifest before the
# first start. If it restarted without its data, it would bootstrap a cluster
# of its own.
#   systemctl disable --now etcd
#   mv -n /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/etcd.yaml.old
# The new member cannot reuse the old data, which is moved aside and not deleted.
[ -e /var/lib/etcd/member.before-deadbeef00000004 ] || if [ -e /var/lib/etcd/member ]; then ` +
		`mv /var/lib/etcd/member /var/lib/etcd/member.before-deadbeef00000004; ` +
		`else mkdir -p /var/lib/etcd/member.before-deadbeef00000004; fi &&

etcd \
  --name=m4 \
  --data-dir=/var/lib/etcd \
  --initial-cluster=m1=https://192.0.2.1:2380,m2=https://192.0.2.2:2380,m3=https://192.0.2.3:2380,m4=https://192.0.2.4:2380 \
  --initial-cluster-state=existing \
  --initial-advertise-peer-urls=https://192.0.2.4:2380 \
  --listen-peer-urls=https://192.0.2.4:2380 \
  --advertise-client-urls=https://192.0.2.4:2379 \
  --listen-client-urls=https://127.0.0.1:2379,https://192.0.2.4:2379 \
  --cert-file=/etc/kubernetes/pki/etcd/server.crt \
  --key-file=/etc/kubernetes/pki/etcd/server.key \
  --trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt \
  --client-cert-auth=true \
  --peer-cert-file=/etc/kubernetes/pki/etcd/peer.crt \
  --peer-key-file=/etc/kubernetes/pki/etcd/peer.key \
  --peer-trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt \
  --peer-client-cert-auth=true
`
	got, err := added(t, "m4").Render(membership.RenderFlags)
	if err != nil || got != want {
		t.Errorf("error %v, got\n%swant\n%s", err, got, want)
	}
	_, err = added(t, "m4").Render("helm")
	expect.ErrorIs(t, err, fail.ErrUsage)
	expect.Equal(t, "error", fmt.Sprint(err), `cannot render "helm"`)
	expect.Equal(t, "hint", fail.Hint(err).Text, "use flags, static-pod or systemd")
}

// A member with a lower quota than the others stops the writes of the whole cluster, even while it is a learner.
func TestANewMemberHasTheSettingsOfTheOthers(t *testing.T) {
	const alike = " quota=8GiB flag=--election-timeout=5000 flag=--auto-compaction-mode=periodic"
	for cluster, want := range map[string]string{
		"m1 leader" + alike + "\nm2":                          "--quota-backend-bytes=8589934592 --election-timeout=5000",
		"m1 leader" + alike + "\nm2" + alike + "\nm3 stopped": "--quota-backend-bytes=8589934592 --election-timeout=5000",
		"m1 leader version=3.5.35 flag=--quota-backend-bytes=4294967296 flag=--max-request-bytes=10485760": "--quota-backend-bytes=4294967296 " +
			"--max-request-bytes=10485760",
		"m1 leader quota=2GiB": "",
		"m1 leader configured": "# Could not read these flags from the other members: --heartbeat-interval --election-timeout " +
			"--auto-compaction-mode --auto-compaction-retention --max-request-bytes --max-txn-ops --auth-token",
	} {
		o := observe(t, membershiptest.New(t, cluster+"\nm4 learner never-started id=deadbeef00000004"))
		n := membership.NewMember(o, 0xdeadbeef00000004, "m4")
		if got := strings.Join(n.Flags, " "); got != want && !strings.HasPrefix(want, "#") {
			t.Errorf("%s\nthe new member has %q, want %q", cluster, got, want)
		}
		for _, form := range []string{membership.RenderFlags, membership.RenderStaticPod, membership.RenderSystemd} {
			text, err := n.Render(form)
			if err != nil {
				t.Fatal(err)
			}
			for _, part := range append(n.Flags, strings.Split(want, " --")[0]) {
				if !strings.Contains(text, part) {
					t.Errorf("%s\nno %s in\n%s", cluster, part, text)
				}
			}
			if strings.Contains(text, "# Could not read") != strings.HasPrefix(want, "#") {
				t.Errorf("%s\nwhat was seen is wrong in\n%s", cluster, text)
			}
		}
	}
}

// Members that keep their WAL outside of their data directories do so on each host, and an old one must not be left there.
func TestTheWALIsWhereTheOthersHaveIt(t *testing.T) {
	o := observe(t,
		membershiptest.New(t, "m1 leader flag=--wal-dir=/fast/wal\nm2 flag=--wal-dir=/fast/wal\nm4 learner never-started id=deadbeef00000004"))
	text, err := membership.NewMember(o, 0xdeadbeef00000004, "m4").Render(membership.RenderStaticPod)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"- --wal-dir=/fast/wal\n", "mv /fast/wal /fast/wal.before-deadbeef00000004;", "mountPath: /fast\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}

// A member that runs is written as it was started, with its own certificates, and keeps its data. It bootstraps no cluster.
func TestRenderARunningMember(t *testing.T) {
	flags := []string{"--name=m1", "--data-dir=/data/etcd", "--wal-dir=/fast/wal", "--cert-file=/etc/ssl/etcd/m1.crt",
		"--listen-metrics-urls=http://0.0.0.0:9979", "--quota-backend-bytes=8589934592", "--initial-cluster-state=new"}
	o := observe(t, membershiptest.New(t, "m1 leader flag="+strings.Join(flags[1:], " flag=")))

	text, err := membership.RunningMember(o, &o.Members[0]).Render(membership.RenderStaticPod)
	if err != nil {
		t.Fatal(err)
	}
	var p pod
	if err := yaml.UnmarshalStrict([]byte(text), &p); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}

	etcd := p.Spec.Containers[0]
	flags[len(flags)-1] = "--initial-cluster-state=existing"
	if !slices.Equal(etcd.Command[1:len(flags)+1], flags) || strings.Contains(text, "member.before") {
		t.Errorf("the member is not as it was:\n%s", text)
	}

	get := etcd.LivenessProbe.HTTPGet
	expect.Equal(t, "scheme of the liveness probe", get.Scheme, "HTTP")
	expect.Equal(t, "host of the liveness probe", get.Host, "0.0.0.0")
	expect.Equal(t, "port of the liveness probe", get.Port, 9979)

	var paths []string
	for _, v := range p.Spec.Volumes {
		paths = append(paths, v.HostPath.Path)
	}
	want := []string{"/etc/kubernetes/pki/etcd", "/data/etcd", "/fast", "/etc/ssl/etcd"}
	if !slices.Equal(paths, want) || len(etcd.VolumeMounts) != len(want) {
		t.Errorf("volumes %q, want %q", paths, want)
	}
}

// odd is a name with characters that are special in shells, YAML and systemd.
const odd = `it's $(HOME) "${x}" %n \ # & ; * {}: é`

// The rendered command line runs twice in a shell with a fake etcd that prints its arguments, on the host of an old member and
// on a new one. At the second run, the directory belongs to the new member.
func TestRenderedCommandLineIsQuotedForTheShell(t *testing.T) {
	for _, old := range []bool{true, false} {
		n := added(t, odd)
		n.OldID = 0xabc
		n.DataDir = filepath.Join(t.TempDir(), "data $(dir) 'x'")
		if old {
			makeDir(t, n.DataDir, "member", "snap")
		}
		text, err := n.Render(membership.RenderFlags)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			out, err := exec.Command("sh", "-euc", "etcd() { printf '%s\\n' \"$@\"; }\n"+text).CombinedOutput()
			if err != nil {
				t.Fatalf("%v: %s\n%s", err, out, text)
			}
			args := strings.Split(string(out), "\n")
			for _, want := range []string{"--name=" + odd, "--data-dir=" + n.DataDir} {
				if !slices.Contains(args, want) {
					t.Errorf("no %s in\n%s", want, out)
				}
			}
			makeDir(t, n.DataDir, "member", "new")
		}
		if _, err := os.Stat(filepath.Join(n.DataDir, "member.abc", "snap")); (err == nil) != old {
			t.Errorf("the old member, there: %t, was not moved aside: %v", old, err)
		}
		if _, err := os.Stat(filepath.Join(n.DataDir, "member", "new")); err != nil {
			t.Errorf("the new member was moved as well: %v", err)
		}
	}
}

func makeDir(t *testing.T, path ...string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(path...), 0o700); err != nil {
		t.Fatal(err)
	}
}

// pod has the fields of a Pod that these tests check. Other fields are an error.
type pod struct {
	APIVersion, Kind string
	Metadata         struct {
		Name, Namespace     string
		Labels, Annotations map[string]string
	}
	Spec struct {
		Containers []struct {
			Name, Image, ImagePullPolicy                string
			Command                                     []string
			Resources                                   struct{ Requests map[string]string }
			VolumeMounts                                []struct{ MountPath, Name string }
			LivenessProbe, ReadinessProbe, StartupProbe struct {
				FailureThreshold, InitialDelaySeconds, PeriodSeconds, TimeoutSeconds int
				HTTPGet                                                              struct {
					Host, Path, Scheme string
					Port               int
				}
			}
		}
		HostNetwork       bool
		Priority          int
		PriorityClassName string
		SecurityContext   struct{ SeccompProfile struct{ Type string } }
		Volumes           []struct {
			Name     string
			HostPath struct{ Path, Type string }
		}
	}
}

func TestRenderStaticPod(t *testing.T) {
	for version, want := range map[string][]string{
		"3.6.16": {"registry.k8s.io/etcd:v3.6.16", "--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s"},
		"3.5.35": {
			"registry.k8s.io/etcd:v3.5.35",
			"--experimental-initial-corrupt-check=true",
			"--experimental-watch-progress-notify-interval=5s",
		},
	} {
		n := added(t, odd)
		n.Version = version
		text, err := n.Render(membership.RenderStaticPod)
		if err != nil {
			t.Fatal(err)
		}
		var p pod
		if err := yaml.UnmarshalStrict([]byte(text), &p); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		if p.Kind != "Pod" || len(p.Spec.Containers) != 1 {
			t.Fatalf("want a Pod with one container, got\n%s", text)
		}
		if p.Metadata.Namespace != "kube-system" || !p.Spec.HostNetwork {
			t.Fatalf("want a Pod in kube-system with hostNetwork, got\n%s", text)
		}
		etcd := p.Spec.Containers[0]
		for _, w := range append(want, "--name="+strings.ReplaceAll(odd, "$(", "$$("),
			"--initial-cluster-state=existing", "--listen-metrics-urls=http://127.0.0.1:2381") {
			if !slices.Contains(append(etcd.Command, etcd.Image), w) {
				t.Errorf("no %s in\n%s", w, text)
			}
		}
		get := etcd.ReadinessProbe.HTTPGet
		expect.Equal(t, "scheme of the readiness probe", get.Scheme, "HTTP")
		expect.Equal(t, "host of the readiness probe", get.Host, "127.0.0.1")
		expect.Equal(t, "port of the readiness probe", get.Port, 2381)
		expect.Equal(t, "path of the readiness probe", get.Path, "/readyz")
		if url := p.Metadata.Annotations["kubeadm.kubernetes.io/etcd.advertise-client-urls"]; url != "https://192.0.2.4:2379" {
			t.Errorf("kubeadm would read %q", url)
		}
		for i, path := range []string{"/etc/kubernetes/pki/etcd", "/var/lib/etcd"} {
			if v := p.Spec.Volumes[i]; v.HostPath.Path != path || v.HostPath.Type != "DirectoryOrCreate" {
				t.Errorf("volume %+v", v)
			}
		}
		if !strings.Contains(text, "#   [ -e /var/lib/etcd/member.before-deadbeef00000004 ] || if [ -e /var/lib/etcd/member ]; then mv "+
			"/var/lib/etcd/member /var/lib/etcd/member.before-deadbeef00000004; else mkdir -p /var/lib/etcd/member.before-deadbeef00000004; fi\n") {
			t.Errorf("nothing is moved aside:\n%s", text)
		}
	}
}

func TestRenderSystemd(t *testing.T) {
	n := added(t, odd)
	text, err := n.Render(membership.RenderSystemd)
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{
		"#   [ -e /var/lib/etcd/member.before-deadbeef00000004 ] || if [ -e /var/lib/etcd/member ]; then mv /var/lib/etcd/member " +
			"/var/lib/etcd/member.before-deadbeef00000004; else mkdir -p /var/lib/etcd/member.before-deadbeef00000004; fi\n",
		"\n[Service]\nType=notify\nTimeoutStartSec=infinity\nExecStart=/usr/local/bin/etcd \\\n",
		`  "--name=it's $$(HOME) \"$${x}\" %%n \\ # & ; * {}: é" ` + "\\\n",
		"  --initial-cluster-state=existing \\\n",
		"\n[Install]\nWantedBy=multi-user.target\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}

	n.DataDir = "/data\nExecStartPre=/bin/rm"
	if _, err := n.Render(membership.RenderSystemd); !errors.Is(err, fail.ErrUsage) {
		t.Errorf("error %v", err)
	}
}

// etcd listens at addresses, not at names, and at each port once.
func TestListenAddressesOfANewMember(t *testing.T) {
	for peer, want := range map[string]string{
		"https://m4.example:2380": "--listen-peer-urls=https://0.0.0.0:2380 " +
			"--advertise-client-urls=https://m4.example:2379 --listen-client-urls=https://0.0.0.0:2379",
		"https://[2001:db8::4]:2380": "--listen-peer-urls='https://[2001:db8::4]:2380' --advertise-client-urls='https://[2001:db8::4]:2379' " +
			"--listen-client-urls='https://[::1]:2379,https://[2001:db8::4]:2379'",
		"https://127.0.0.1:2380": "--listen-peer-urls=https://127.0.0.1:2380 " +
			"--advertise-client-urls=https://127.0.0.1:2379 --listen-client-urls=https://127.0.0.1:2379",
		"http://192.0.2.4:2380": "--listen-peer-urls=http://192.0.2.4:2380 --advertise-client-urls=https://192.0.2.4:2379 " +
			"--listen-client-urls=https://127.0.0.1:2379,https://192.0.2.4:2379",
	} {
		o := observe(t, membershiptest.New(t, threeVoters+"\nm4 learner never-started id=deadbeef00000004 peer="+peer))
		text, err := membership.NewMember(o, 0xdeadbeef00000004, "m4").Render(membership.RenderFlags)
		if err != nil {
			t.Fatal(err)
		}
		text = strings.NewReplacer(" \\\n  ", " ", "'--", "--").Replace(text)
		if !strings.Contains(strings.ReplaceAll(text, "'", ""), strings.ReplaceAll(want, "'", "")) {
			t.Errorf("%s: no %s in\n%s", peer, want, text)
		}
		if plain := strings.HasPrefix(peer, "http:"); plain == strings.Contains(text, "--peer-cert-file") {
			t.Errorf("%s: peer certificates are wrong in\n%s", peer, text)
		}
	}
}
