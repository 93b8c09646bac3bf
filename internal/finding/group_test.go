package finding

import (
	"slices"
	"strings"
	"testing"
)

func TestRulesHaveNoCycle(t *testing.T) {
	var follow func(path codes)
	follow = func(path codes) {
		code := path[len(path)-1]
		if slices.Index(path, code) < len(path)-1 {
			t.Fatalf("these explain each other: %q", path)
		}

		for _, r := range rules {
			if slices.Contains(r.causes, code) {
				for _, effect := range slices.Concat(r.shows, r.hides) {
					follow(append(slices.Clone(path), effect))
				}
			}
		}
	}

	for _, r := range rules {
		for _, code := range r.causes {
			follow(codes{code})
		}
	}
}

// Each fact is CODE:SUBJECTS. It is a warning, or with "!" a danger, or with "?" a notice.
func TestGroup(t *testing.T) {
	for given, want := range map[string]string{
		"quorum-at-limit:a member-down:a zone-quorum:a":                 "member-down:a",
		"member-down:a member-down:b change-unfinished:b,c":             "change-unfinished:b,c member-down:a",
		"change-unfinished:b !quorum-lost:a member-down:b":              "!quorum-lost:a change-unfinished:b",
		"?change-unfinished:a member-down:a":                            "member-down:a ?change-unfinished:a",
		"!quorum-lost:a member-down:b recovery-unfinished:":             "recovery-unfinished:",
		"member-down:a settings-differ:b restart-unfinished:a":          "restart-unfinished:a",
		"clock-skew:a store-down:s3 !store-behind:s3 capture-behind:fs": "store-down:s3 clock-skew:a capture-behind:fs",
		"daemon-starting: not-yet: capture-failing:s3":                  "daemon-starting: capture-failing:s3",
		"daemon-starting: capture-starting:s3 capture-behind:fs":        "daemon-starting: capture-behind:fs",
		"certificate-expiring:a !certificate-expiring:b":                "!certificate-expiring:b",
		"db-near-quota:a db-near-quota:b : :":                           "db-near-quota:a : :",
	} {
		words := strings.Fields(given)
		var facts []Fact
		for _, word := range words {
			code, subjects, _ := strings.Cut(strings.TrimLeft(word, "!?"), ":")
			weight := Warning + Weight(strings.Count(word, "!")-strings.Count(word, "?"))
			facts = append(facts, Fact{Code: code, Subjects: Subjects(subjects), Weight: weight})
		}

		var got []string
		for _, c := range Group(facts) {
			got = append(got, words[c.Root])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %s", given, got, want)
		}
	}
}

func TestAdviceOfUnfinishedWorkAboutADeadMember(t *testing.T) {
	down := Fact{Code: MemberDown, Subjects: []string{"c"}, Weight: Warning}

	for _, test := range []struct{ code, subjects, want string }{
		{ChangeUnfinished, "a,b", "bring back c"},
		{RestartUnfinished, "b", "bring back c"},
		{RestartUnfinished, "", "may have stopped c"},
	} {
		work := Fact{Code: test.code, Subjects: Subjects(test.subjects), Weight: Warning}

		details := Group([]Fact{down, work})[0].Details
		if len(details) != 1 || !strings.Contains(details[0], test.want) {
			t.Errorf("%s of %q: got %q, want %q", test.code, test.subjects, details, test.want)
		}
	}
}
