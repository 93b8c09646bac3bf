package etcdservers

import (
	"errors"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// pod returns a manifest with a container that has these fields.
func pod(container string) string {
	return "apiVersion: v1\nkind: Pod\nmetadata:\n  name: kube-apiserver\nspec:\n  containers:\n  - name: kube-apiserver\n" +
		indent(container, "    ")
}

func indent(text, by string) string {
	return by + strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\n"+by) + "\n"
}

// The value of a flag can be kube-apiserver, and is not the program.
func TestValueNamedLikeTheProgram(t *testing.T) {
	data := pod("command: [kube-apiserver, --advertise-address, 10.0.0.1, " +
		"--log-dir, /var/log/kube-apiserver, --etcd-servers, 'https://a:2379']")
	f, err := Read(fstest.MapFS{"etc/kubernetes/manifests/a.yaml": {Data: []byte(data)}}, "/etc/kubernetes/manifests/a.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if len(f.Args) != 7 {
		t.Errorf("the arguments are %q", f.Args)
	}
}

func TestManifestsThatAreRefused(t *testing.T) {
	shell := func(script string) string { return pod("command: [/bin/sh, -c]\nargs:\n- |\n" + indent(script, "  ")) }
	for _, test := range []struct{ name, data, reason string }{
		{"given twice", pod("command: [kube-apiserver, --etcd-servers=https://a:2379, --etcd-servers=https://b:2379]"), "given twice"},
		{"a number", pod("command: [kube-apiserver, --v, 2, --etcd-servers=https://a:2379]"), "cannot unmarshal number"},
		{"no value", pod("command: [kube-apiserver, --etcd-servers]"), "has no value"},
		{"twice in a mapping", pod("command: [kube-apiserver]\ncommand: [kube-apiserver, --etcd-servers=https://a:2379]"), "already set in map"},
		{"no YAML", pod("command: [kube-apiserver, --etcd-servers=https://a:2379"), "is not valid YAML"},
		{"a template", pod("command:\n- kube-apiserver\n- --etcd-servers=${ETCD_SERVERS}"), "is a template"},
		{
			"a Deployment",
			strings.Replace(pod("command: [kube-apiserver, --etcd-servers=https://a:2379]"), "kind: Pod", "kind: Deployment", 1),
			"is a Deployment",
		},
		{"a list of Pods", "apiVersion: v1\nkind: PodList\nitems:\n- kind: Pod\n" +
			"  spec: {containers: [{command: [kube-apiserver, --etcd-servers=https://a:2379]}]}\n", "is a PodList"},
		{
			"the second document",
			"apiVersion: v1\nkind: Service\n---\n" + pod("command: [kube-apiserver, --etcd-servers=https://a:2379]"),
			"kubelet reads only the first one",
		},
		{"two of them", pod("command: [kube-apiserver, --etcd-servers=https://a:2379]") +
			"  - name: second\n    command: [kube-apiserver, --etcd-servers=https://a:2379]\n", "several containers"},
		{"an init container", strings.Replace(pod("command: [kube-apiserver, --etcd-servers=https://a:2379]"), "containers:",
			"initContainers:", 1), "not in any container's command"},
		{"another server", strings.Replace(pod("command: [/wardle, --etcd-servers=https://a:2379]"),
			"name: kube-apiserver\n    command", "name: wardle\n    command", 1), "runs /wardle, not kube-apiserver"},
		{
			"a variable from elsewhere",
			pod("env:\n- name: SERVERS\n  valueFrom: {configMapKeyRef: {name: c, key: k}}\ncommand: [kube-apiserver, --etcd-servers=$(SERVERS)]"),
			"the variable SERVERS, which is set outside",
		},
		{
			"a variable that came to be from elsewhere",
			pod("env:\n- {name: S, value: 'https://a:2379'}\n- {name: S, valueFrom: {}}\ncommand: [kube-apiserver, --etcd-servers=$(S)]"),
			"set outside",
		},
		{
			"an argument that is called apiserver",
			strings.Replace(pod("command: [/wardle, apiserver, --log=/var/log/kube-apiserver, --etcd-servers=https://a:2379]"),
				"name: kube-apiserver\n    command", "name: wardle\n    command", 1),
			"runs /wardle",
		},
		{
			"a variable of envFrom",
			pod("envFrom:\n- configMapRef: {name: c}\ncommand: [kube-apiserver, --etcd-servers=$(SERVERS)]"),
			"set outside",
		},
		{"an unknown variable", pod("command: [kube-apiserver, --etcd-servers=$(SERVERS)]"), "not set in the manifest"},
		{"a script", shell("set -e\nexec kube-apiserver --etcd-servers=https://a:2379"), "is a shell script"},
		{"after another command", shell("sleep 5 && kube-apiserver --etcd-servers=https://a:2379"), "is a shell script"},
		{"a pipe", shell("kube-apiserver --etcd-servers=https://a:2379 2>&1 | tee /var/log/x"), "is a shell script"},
		{"a loop", shell("while true; do kube-apiserver --etcd-servers=https://a:2379; done"), "is a shell script"},
		{"in the background", shell("kube-apiserver --etcd-servers=https://a:2379 &"), "is a shell script"},
		{"a substitution", shell("kube-apiserver --etcd-servers=`cat /etcd`"), "only a shell can evaluate"},
		{"words from elsewhere", shell("kube-apiserver $FLAGS --etcd-servers=https://a:2379"), "only a shell can evaluate"},
		{"a default", shell("kube-apiserver --etcd-servers=${ETCD:-https://a:2379}"), "only a shell can evaluate"},
		{"no shell", shell("kube-apiserver --etcd-servers='https://a:2379"), "cannot be parsed"},
		{"other quotes", shell("kube-apiserver --etcd-servers=$'https://a:2379'"), "are not supported"},
		{
			"an argument of a script",
			pod(`command: [sh, -c, 'exec kube-apiserver "$@"', x, --etcd-servers=https://a:2379]`),
			"an argument of a shell script",
		},
		{"variables in other quotes", shell(`kube-apiserver --etcd-servers=$"https://a:2379"`), "are not supported"},
		{"lines of another system", pod(`command: [sh, -c, "kube-apiserver \r\n --etcd-servers=https://a:2379"]`), "Windows line endings"},
		{
			"a variable of several words",
			pod("env:\n- {name: S, value: 'https://a:2379 --v=2'}\ncommand: [sh, -c, 'kube-apiserver --etcd-servers=$S']"),
			"several words",
		},
		{"nothing but exec", shell("exec # --etcd-servers="), "found no program name"},
		{
			"a command that is a mapping",
			pod("command: [kube-apiserver, --etcd-servers=https://a:2379, {a: b}]"),
			"cannot unmarshal object into Go struct field",
		},
		{
			"a variable that is a mapping",
			pod("env:\n- {name: S, value: {a: b}}\ncommand: [kube-apiserver, --etcd-servers=https://a:2379]"),
			"cannot unmarshal object into Go struct field",
		},
		{"only a comment", pod("command: [kube-apiserver] # --etcd-servers=https://a:2379"), "not in any container's command"},
		{"a variable of a shell", pod("command: [kube-apiserver, --etcd-servers=https://a:2379, '--advertise-address=${IP}']"),
			"kubelet does not expand ${IP}"},
		{"a URL behind the list", pod("command: [sh, -c, 'kube-apiserver --etcd-servers=https://a:2379, https://b:2379 --v=2']"),
			"URLs are separated by a space"},
		{"a URL behind the list in two items", pod("command: [kube-apiserver, --etcd-servers, 'https://a:2379,', 'https://b:2379']"),
			"URLs are separated by a space"},
		{
			"flow YAML that is no JSON",
			"{kind: Pod, spec: {containers: [{name: a, command: [kube-apiserver, '--etcd-servers=https://a:2379']}]}}",
			"reads it as JSON",
		},
		{"JSON with a key that comes twice", `{"kind": "Pod", "spec": {"containers": [{"name": "a", "command": [], ` +
			`"command": ["kube-apiserver", "--etcd-servers=https://a:2379"]}]}}`, "already set in map"},
		{"nothing but a sidecar", shell("grep -- --etcd-servers=x /proc/1/cmdline | cat"), "is a shell script"},
		{"a word of several lines", shell("kube-apiserver --x='\n--etcd-servers=https://a:2379'"), "not a separate argument"},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := readFrom("kube-apiserver.yaml", []byte(test.data))
			refused(t, err, test.reason)
		})
	}
}

func refused(t *testing.T, err error, reason string) {
	t.Helper()
	var refusal *Refusal
	if !errors.As(err, &refusal) || !errors.Is(err, fail.ErrUnsafe) {
		t.Fatalf("%v is not a refusal", err)
	}
	expect.Contains(t, err, reason)
	if refusal.Instead.IsZero() {
		t.Errorf("got no hint with the refusal %q, want one", err)
	}
	if !strings.HasPrefix(refusal.Path, "/") {
		t.Errorf("got the path %q in the refusal %q, want an absolute path", refusal.Path, err)
	}
}

// A list that depends on text elsewhere can be read, and a change is refused.
func TestChangesThatAreRefused(t *testing.T) {
	for _, test := range []struct{ name, data, reason string }{
		{"an alias", "x: &x [kube-apiserver, --etcd-servers=https://a:2379]\n" + pod("command: *x"),
			"the edit would also change other parts of the file"},
		{"a shared word", pod("env:\n- name: A\n  value: &flag --etcd-servers=https://a:2379\ncommand: [kube-apiserver, *flag]"),
			"the edit would also change other parts of the file"},
		{"merged", "apiVersion: v1\nkind: Pod\nx: &x\n  command: [kube-apiserver, --etcd-servers=https://a:2379]\nspec:\n  " +
			"containers:\n  - <<: *x\n    name: a\n", "the edit would also change other parts of the file"},
		{"a URL of two parts", pod("env:\n- {name: HOST, value: a}\ncommand: [kube-apiserver, --etcd-servers=https://$(HOST):2379]"),
			"several values"},
		{
			"a variable that is used twice",
			pod("env:\n- {name: S, value: 'https://a:2379'}\ncommand: [kube-apiserver, --etcd-servers=$(S), --external-hostname=$(S)]"),
			"another part of the command line",
		},
		{"half of it in quotes", pod("command: [sh, -c, 'kube-apiserver --etcd-servers=https://a:2379,\"https://b:2379\"']"),
			"several values"},
		{"an empty variable in it", pod("env:\n- {name: NONE, value: ''}\ncommand: [sh, -c, 'kube-apiserver " +
			"--etcd-servers=https://a$(NONE):2379']"), "several values"},
		{"parts behind a shell", pod("env:\n- {name: HOST, value: a}\ncommand: [sh, -c, 'kube-apiserver " +
			"--etcd-servers=https://$(HOST):2379']"), "several values"},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := mustRead(t, "kube-apiserver.yaml", []byte(test.data))
			_, err := f.With([]string{"https://c:2379"})
			refused(t, err, test.reason)
		})
	}
}

// Each command line starts kube-apiserver with the servers a and b and --v=2.
func TestCommandLines(t *testing.T) {
	const list = "https://a:2379,https://b:2379"
	for name, container := range map[string]string{
		"busybox":                    "command: [/bin/busybox, sh, -c, 'kube-apiserver --etcd-servers=" + list + " --v=2']",
		"options of the shell":       "command: [bash, --norc, -o, pipefail, -c, 'exec kube-apiserver --etcd-servers=" + list + " --v=2']",
		"an assignment":              "command: [sh, -c, 'GOGC=50 exec kube-apiserver --etcd-servers=" + list + " --v=2']",
		"backslashes":                `command: [sh, -c, 'kube-apiserver \--etcd-servers=` + list + ` "--v=2"']`,
		"quotes within quotes":       `command: [sh, -c, "kube-apiserver '--etcd-servers=` + list + `' \"--v=2\""]`,
		"a backslash that stays":     `command: [sh, -c, 'FOO="a\b" kube-apiserver --etcd-servers=` + list + ` --v=2']`,
		"a variable without a value": "env:\n- name: NONE\ncommand: [kube-apiserver, '$(NONE)--etcd-servers=" + list + "$(NONE)', --v=2]",
		"a variable that is set anew": "env:\n- {name: S, value: x}\n- {name: S, valueFrom: {}}\n- {name: S, value: '" + list + "'}\n" +
			"command: [kube-apiserver, --etcd-servers=$(S), --v=2]",
		"words in a variable of the shell": "env:\n- {name: V, value: '--v=2'}\n" +
			"command: [sh, -c, 'kube-apiserver --etcd-servers=" + list + " $V']",
		"a list over two lines": "command:\n- sh\n- -c\n- |\n  kube-apiserver --etcd-servers=https://a:2379,\\\n  https://b:2379 --v=2",
		"hyperkube":             "command: [/hyperkube, apiserver, '--etcd-servers=" + list + "', --v=2]",
	} {
		f, err := readFrom("kube-apiserver.yaml", []byte(pod(container)))
		if err != nil {
			t.Errorf("%s: %v in\n%s", name, err, container)
			continue
		}
		args := strings.TrimPrefix(strings.Join(f.Args, " "), "/hyperkube apiserver")
		if strings.TrimPrefix(args, "kube-apiserver") != " --etcd-servers="+list+" --v=2" {
			t.Errorf("%s: %q", name, f.Args)
		}
		if v, ok := f.Value("--v"); v != "2" || !ok {
			t.Errorf("%s: --v is %q", name, v)
		}
		if _, err := f.With([]string{"https://c:2379"}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNoList(t *testing.T) {
	for name, data := range map[string]string{
		"a scheduler":       strings.ReplaceAll(pod("command: [kube-scheduler, --v=2]"), "kube-apiserver", "kube-scheduler"),
		"only the override": pod("command: [kube-apiserver, --etcd-servers-overrides=/events#https://a:2379]"),
		"a Service":         "apiVersion: v1\nkind: Service\n",
		"empty":             "",
	} {
		_, err := readFrom("kube-apiserver.yaml", []byte(data))
		if !errors.Is(err, ErrNotFound) || errors.Is(err, fail.ErrUnsafe) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// $(NAME) is replaced as by kubelet. The cases are from its documentation.
func TestExpand(t *testing.T) {
	env := environment{known: map[string]string{"A": "one", "EMPTY": "", "B": "$(A)"}}
	for text, want := range map[string]string{
		"":                 "",
		"$":                "$",
		"$A ${A}":          "$A ${A}",
		"$(A)":             "one",
		"-$(A)$(A)-":       "-oneone-",
		"$(EMPTY)x":        "x",
		"$(NONE)":          "$(NONE)",
		"$$(A)":            "$(A)",
		"$$$(A)":           "$one",
		"$$$$":             "$$",
		"$(A":              "$(A",
		"$(B)":             "$(A)", // not expanded again
		"$(NONE)$(A)$$(A)": "$(NONE)one$(A)",
		"$()":              "$()",
		"a$":               "a$",
	} {
		if got := env.expand(text); got != want {
			t.Errorf("%q gives %q, not %q", text, got, want)
		}
	}
}
