package notify

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// The example in the documentation is an event as it is sent.
func TestDocumentationIsTrue(t *testing.T) {
	data, err := os.ReadFile("../../docs/daemon-config.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(data), "The daemon posts events as `application/json`:\n\n")
	block, rest, _ := strings.Cut(rest, "\n\n")
	example, words := strings.ReplaceAll(block, "\n    ", "\n"), strings.SplitN(rest, "\n#", 2)[0]

	var e Event
	if err := json.Unmarshal([]byte(example), &e); err != nil {
		t.Fatalf("%v\n%s", err, example)
	}
	want := failure("production")
	want.Text, want.Time = e.Text, time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	if !reflect.DeepEqual(e, want) {
		t.Errorf("documented event (-want +got):\n%s", cmp.Diff(want, e))
	}

	again, err := json.MarshalIndent(e, "", "  ")
	if err != nil || strings.TrimSpace(example) != string(again) {
		t.Errorf("documented is\n%s\nand sent is\n%s, %v", example, again, err)
	}

	kind := reflect.TypeFor[Event]()
	for field := range kind.Fields() {
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !strings.Contains(example, `"`+key+`"`) && !strings.Contains(words, "`"+key+"`") {
			t.Errorf("%s is not documented", key)
		}
	}
	for _, k := range []Kind{Failure, Recovery, Emergency, Notice} {
		if !strings.Contains(words, "`"+string(k)+"`") {
			t.Errorf("the kind %s is not documented", k)
		}
	}
}
