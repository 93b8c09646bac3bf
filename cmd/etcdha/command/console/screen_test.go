package console

import (
	"bytes"
	"testing"
)

// Only paint starts a colour. Text that looks like one is printed as it is.
func TestScreenColours(t *testing.T) {
	var out bytes.Buffer
	s := NewScreen(&out).(*screen)
	if _, err := s.Write([]byte(s.colour + Red + "mFAIL" + s.colour + "0m \x1b[32mok\tZürich\n")); err != nil {
		t.Fatal(err)
	}
	if want := "\x1b[31mFAIL\x1b[0m \\x1b[32mok\tZürich\n"; out.String() != want {
		t.Errorf("shown is %q, want %q", out.String(), want)
	}
}
