package membership_test

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
)

func TestParseTarget(t *testing.T) {
	got, err := membership.ParseTarget([]byte(`
members:
- name: m1
  peerURLs: [https://10.0.0.1:2380]
  zone: a
- name: m2
  peerURLs: ["https://[2001:db8::2]:2380, http://m2.example:2380"] # as pasted from a flag
- {name: m3, peerURLs: [https://10.0.0.3:2380], learner: true, zone: b}
`))

	want := membership.Target{Members: []membership.TargetMember{
		{Name: "m1", PeerURLs: []string{"https://10.0.0.1:2380"}, Zone: "a"},
		{Name: "m2", PeerURLs: []string{"https://[2001:db8::2]:2380", "http://m2.example:2380"}},
		{Name: "m3", PeerURLs: []string{"https://10.0.0.3:2380"}, Zone: "b", Learner: true},
	}}
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("target (-want +got):\n%s", diff)
	}
	if zones := got.Zones(); !maps.Equal(zones, map[string]string{"m1": "a", "m3": "b"}) {
		t.Errorf("zones %v", zones)
	}
}

func TestInvalidTargetsAreRefused(t *testing.T) {
	const m1 = "- {name: m1, peerURLs: [https://h1:2380]}\n"
	for _, c := range []struct{ text, want string }{
		{"", "target: no voter"},
		{"members:\n", "read target: line 1: members has no value"},
		{"members:\n" + m1 + m1, "target: two members are named m1"},
		{"members:\n" + m1 + "- {name: m2, peerURLs: [https://h2:2380, https://h1:2380]}",
			"target: peer URL https://h1:2380 of member m2 is also used by m1"},
		{"members:\n" + m1 + "- {name: m2, peerURLs: []}", "target: member m2 has no peer URLs"},
		{"members:\n" + m1 + "- {peerURLs: [https://h2:2380]}",
			`target: invalid member name "": the name must be usable in --initial-cluster (name=URL,name=URL)`},
		{"members:\n" + m1 + `- {name: "a\nb", peerURLs: [https://h2:2380]}`,
			`target: invalid member name "a\nb": the name must be usable in --initial-cluster (name=URL,name=URL)`},
		{"members:\n- {name: m1, peerURLs: [https://h1:2380], learner: true}", "target: no voter"},
		{"members:\n" + m1 + "- {name: a, peerURLs: [https://a:1], learner: true}\n- {name: b, peerURLs: [https://b:1], learner: true}\n",
			"target: 2 learners are listed, but etcd allows only one"},
		{"members:\n- {name: m1, peerURL: https://h1:2380}",
			`read target: error unmarshaling JSON: while decoding JSON: json: unknown field "peerURL"`},
		{"members:\n- {name: m1, name: m2, peerURLs: [https://h1:2380]}", "read target: "},
		{"members:\n- {name: m1, peerURLs: [https://h1:2380], peerUrls: [https://h2:2380]}", "read target: line 2: peerUrls is set twice"},
		{"member: [", "read target: "},
		{"members:\n" + m1 + "---\nmembers:\n" + m1, "read target: a second YAML document begins in line 3, but all members must be in one list"},
	} {
		t.Run(c.want, func(t *testing.T) {
			t.Logf("target:\n%s", c.text)
			_, err := membership.ParseTarget([]byte(c.text))
			expect.ErrorIs(t, err, fail.ErrUsage)
			if c.want != "read target: " {
				expect.Equal(t, "error", fmt.Sprint(err), c.want)
			} else if !strings.HasPrefix(fmt.Sprint(err), c.want) { // the rest is the message of the YAML parser
				t.Errorf("got the error %v, want the prefix %q", err, c.want)
			}
		})
	}
	for _, url := range []string{
		"h1:2380", "https://h1", "https://:2380", "ftp://h1:2380", "https://h1:2380/", "https://h1:2380?a", "https://u@h1:2380",
		"https://h1:2380#a", "unix://s:0", "https://h1:port", "https://h1:23800000",
	} {
		_, err := membership.ParseTarget([]byte("members: [{name: m1, peerURLs: ['" + url + "']}]"))
		if !errors.Is(err, fail.ErrUsage) || !strings.Contains(err.Error(), url) {
			t.Errorf("peer URL %s: error %v", url, err)
		}
	}
}

func FuzzParseTarget(f *testing.F) {
	f.Add("members: [{name: m1, peerURLs: [https://h1:2380], zone: a, learner: false}]")
	f.Add("members: [{name: m1, peerURLs: ['https://[::1]:2380', http://b:1]}, {name: m2, peerURLs: [http://a:1], learner: true}]")
	f.Fuzz(func(t *testing.T, text string) {
		target, err := membership.ParseTarget([]byte(text))
		if err != nil {
			if !errors.Is(err, fail.ErrUsage) {
				t.Errorf("error %v is not a usage error", err)
			}
			return
		}
		// A target that is accepted can be reached from a cluster of another member.
		o := &membership.Observation{
			Members:   []membership.Member{{Listed: membership.Listed{ID: 1, PeerURLs: []string{"https://other:2380"}}}},
			HasQuorum: true,
		}
		if _, err := membership.Reach(target).Steps(o); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	})
}

// A file is read as it is written, wherever its document stands, and whatever its names look like.
func TestTargetAcceptsCommonYAMLStyles(t *testing.T) {
	for _, name := range []string{"04", "0x1f", "1e3", "1.10", "no", "on", "2027-01-04", "1_000"} {
		list := "members:\n- {name: " + name + ", peerUrls: [https://h1:2380], zone: " + name + ", learner: no}\n"
		for _, text := range []string{
			list, "---\n" + list + "---\n", "# members\n---\n---\n" + list + "...\n", list + "---\n# end\n",
		} {
			got, err := membership.ParseTarget([]byte(text))
			want := []membership.TargetMember{{Name: name, PeerURLs: []string{"https://h1:2380"}, Zone: name}}
			if diff := cmp.Diff(want, got.Members); diff != "" || err != nil {
				t.Errorf("%q: error %v, members (-want +got):\n%s", text, err, diff)
			}
		}
	}
}

func TestEveryKeyOfATargetNeedsAValue(t *testing.T) {
	for field := range reflect.TypeFor[membership.TargetMember]().Fields() {
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		for _, form := range []string{"- %s:\n", "- %s: null\n", "- %s: ~\n", "- {%s: }\n", "- {%s}\n", "- %s: # unset\n"} {
			_, err := membership.ParseTarget(fmt.Appendf([]byte("members:\n"), form, key))
			expect.ErrorIs(t, err, fail.ErrUsage)
			expect.Contains(t, err, "line 2: "+key+" has no value")
		}
	}

	_, err := membership.ParseTarget([]byte("members:\n- name: m1\n  peerURLs:\n  - https://h1:2380\n  -\n"))
	expect.Contains(t, err, "line 5: a list item has no value")
}

func TestAHugeTargetIsRefusedUnread(t *testing.T) {
	_, err := membership.ParseTarget([]byte("members:\n" + strings.Repeat("- a\n", 1<<20)))
	expect.Contains(t, err, "larger than 2 MiB")
}
