package membercmd

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
)

// A reason with line breaks, such as the error page of a proxy, stays in one row.
func TestMemberIsOneRow(t *testing.T) {
	page := errors.New(
		"https://192.0.2.1:2379: unexpected HTTP status code received from server: 502 (Bad Gateway)\n<html>\n\t<body>no backend</body>\n</html>")
	o := &membership.Observation{Members: []membership.Member{
		{Listed: membership.Listed{ID: 1, Name: "m1"}, Err: page},
		{Listed: membership.Listed{ID: 2, Name: "m\t2\nand more"}, Err: page},
	}}
	var out strings.Builder
	printMemberTable(&out, o)
	rows := strings.Split(strings.TrimSpace(out.String()), "\n")
	const down = "down: unexpected HTTP status code received from server: 502 (Bad Gateway)  -"
	if len(rows) != 3 {
		t.Fatalf("got %d rows, want 3:\n%s", len(rows), &out)
	}
	expect.Contains(t, rows[1], down)
	expect.Contains(t, rows[2], `m\t2\nand more  2`, down)
}
