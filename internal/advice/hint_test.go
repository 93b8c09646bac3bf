package advice

import (
	"encoding/json"
	"math/rand/v2"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestHintsKeepTheCommandsOfTheirParts(t *testing.T) {
	inner := Hintf("run %s", Command("etcdha status"))
	hint := Lines(Hint{}, Hintf("first %s on %s", inner, "cp1"), Hint{}, Command("etcdha audit").Hint())

	want := Hint{Text: "first run etcdha status on cp1\netcdha audit", Commands: []Command{"etcdha status", "etcdha audit"}}
	expect.Equal(t, "hint", hint, want)
}

func TestJSONOfAHintIsItsText(t *testing.T) {
	type record struct {
		Hint  Hint `json:"hint"`
		Empty Hint `json:"empty,omitzero"`
	}
	encoded, err := json.Marshal(record{Hint: Hintf("run %s", Command("etcdha status"))})
	expect.NoError(t, err)
	expect.Equal(t, "JSON", string(encoded), `{"hint":"run etcdha status"}`)
}

// Whatever prose surrounds the commands, the parts are those from which the hint was built.
func TestPartsOfRandomHints(t *testing.T) {
	commands := []Command{"etcdha recover", "etcdha recover --at TIME", "mv a b && etcdha init", "etcdha member remove 'is, and: the'"}
	prose := []string{" and then ", ", or else: ", ".\n", " # ", " if etcdha recovers, run ", " für 成员 "}
	random := rand.New(rand.NewPCG(1, 2))

	for range 1000 {
		var hint Hint
		var want []Part
		for range 1 + random.IntN(4) {
			command, after := commands[random.IntN(len(commands))], prose[random.IntN(len(prose))]
			hint = Hintf("%s%s%s", hint, command, after)
			want = append(want, Part{Text: string(command), IsCommand: true}, Part{Text: after})
		}
		expect.Equal(t, hint.Text, hint.Parts(), want)
	}
}
