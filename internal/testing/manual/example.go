package manual

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// An Example is a command after a prompt, with the output that the page shows.
type Example struct {
	Heading, Command, Output string
}

// continued matches a command that goes on in the next line.
var continued = regexp.MustCompile(`(\\|\||&&)$`)

// Examples splits a console block at its prompts. A command may have a here-document that ends with EOF.
func (b Block) Examples() (examples []Example) {
	for _, text := range strings.Split("\n"+b.Text, "\n$ ")[1:] {
		command, output, _ := strings.Cut(text, "\n")
		for output != "" && isIncomplete(command) {
			var line string
			line, output, _ = strings.Cut(output, "\n")
			command += "\n" + line
		}
		examples = append(examples, Example{Heading: b.Heading, Command: command, Output: strings.TrimRight(output, "\n")})
	}
	return examples
}

func isIncomplete(command string) bool {
	inHereDocument := strings.Contains(command, "<<") && !strings.HasSuffix(command, "\nEOF")
	return inHereDocument || continued.MatchString(command)
}

// Examples returns the examples of a page whose fence names the running test. It ends the test if there are none.
func Examples(t testing.TB, page string) (examples []Example) {
	t.Helper()
	blocks, err := Read(page)
	if err != nil {
		t.Fatal(err)
	}
	test, _, _ := strings.Cut(t.Name(), "/")
	for _, b := range blocks {
		if b.Test == test {
			examples = append(examples, b.Examples()...)
		}
	}
	if len(examples) == 0 {
		t.Fatalf("no console block of %s names %s", page, test)
	}
	return examples
}

// Shows checks the first of the running test's [Examples] whose command begins with prefix.
func Shows(t testing.TB, page, prefix, printed string) {
	t.Helper()
	for _, example := range Examples(t, page) {
		if strings.HasPrefix(example.Command, prefix) {
			example.Check(t, printed)
			return
		}
	}
	t.Errorf("%s has no example of %q for this test", page, prefix)
}

// Check fails the test if [Example.Compare] returns an error.
func (e Example) Check(t testing.TB, printed string) {
	t.Helper()
	if err := e.Compare(printed); err != nil {
		t.Error(err)
	}
}

// Compare returns an error unless printed has the words of the example, and no others. The word "..." stands for any text.
// It ignores what differs between runs: line breaks, progress in the log, and the values of numbers, ids, sizes and times.
// Only the numbers that describe quorum have to be equal.
func (e Example) Compare(printed string) error {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(normalize(e.Output)), ` \.\.\. `, ".*")
	if regexp.MustCompile("^" + pattern + "$").MatchString(normalize(printed)) {
		return nil
	}
	return fmt.Errorf("under %q, the manual shows\n$ %s\n%s\n\nbut the command has printed\n%s", e.Heading, e.Command, e.Output, printed)
}

var (
	progressLine = regexp.MustCompile(`(?m)^time=\S+ level=INFO .*$`)
	// A check prints its duration only if it was slow.
	elapsed  = regexp.MustCompile(`(?m)  \d+\.\ds$`)
	backupID = regexp.MustCompile(`\d{8}T\d{6}Z-r\d+-\w{4}`)
	number   = regexp.MustCompile(`(\w*\d[\wµ]*([.:,]\d[\wµ]*)*|\b[a-f]{8,}\b)( ([KMG]i)?B\b| (ms|s|min)\b)?`)
	quorum   = regexp.MustCompile(`\b\d (voters?|healthy)\b|(quorum|can lose) \d\b`)
	// spelled hides digits from the pattern number.
	spelled = strings.NewReplacer("0", "zero", "1", "one", "2", "two", "3", "three", "4", "four", "5", "five")
	ruler   = regexp.MustCompile(`-{3,}`)
	// A loss has a date only if midnight has passed since.
	lossDate = regexp.MustCompile(`(Writes after) \d{4}-\d\d-\d\d`)
)

// normalize returns the words of a text, each between two spaces of its own, with # for each number.
func normalize(text string) string {
	text = elapsed.ReplaceAllString(progressLine.ReplaceAllString(text, ""), "")
	text = strings.Join(strings.Fields(ruler.ReplaceAllString(text, "---")), " ")
	text = lossDate.ReplaceAllString(text, "$1")
	text = quorum.ReplaceAllStringFunc(text, spelled.Replace)
	text = number.ReplaceAllString(backupID.ReplaceAllString(text, "0"), "#")
	return " " + strings.ReplaceAll(text, " ", "  ") + " "
}
