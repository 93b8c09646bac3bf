package foreign

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// This file builds shell commands for the formats that the package recognizes, but cannot unpack itself.

// filters maps each format to a shell command that unpacks it from stdin.
var filters = map[string]string{
	"gzip": "gzip -d", "zlib": "pigz -dz", "zstd": "zstd -d", "age": "age -d -i KEY",
	"xz": "xz -d", "bzip2": "bzip2 -d", "gpg": "gpg -d",
}

// isOpenPGP reports whether head is the start of an encrypted OpenPGP message.
//
// A binary message starts with a session key packet, which has type 1 or 3 in the old or new packet format. A length of
// one or two bytes follows, and then the version (RFC 9580, sections 4.2, 5.1 and 5.3).
func isOpenPGP(head []byte) bool {
	if bytes.HasPrefix(head, []byte("-----BEGIN PGP MESSAGE-----")) {
		return true
	}
	if len(head) < 4 || !slices.Contains([]byte{0x84, 0x85, 0x8c, 0xc1, 0xc3}, head[0]) {
		return false
	}

	version := head[2]
	if head[0] == 0x85 || head[0] >= 0xc0 && head[1] >= 192 {
		version = head[3]
	}
	return version >= 3 && version <= 6
}

// withUnpackHint adds a hint to err with shell commands that unpack the file. The hint has one command for each given
// archive member, or a single command if no member is given.
func (u *unpacker) withUnpackHint(err error, members ...string) error {
	name := "FILE"
	if named, ok := u.r.(interface{ Name() string }); ok {
		name = path.Clean(named.Name())
	}
	file := text.Quote(name)
	unpacked := text.Quote(path.Base(name) + ".unpacked")

	line := func(last ...string) advice.Hint {
		pipeline := slices.Concat(u.filters, last)
		if !u.isZip {
			pipeline[0] += " <" + file
		}
		return advice.Hintf("  %s", advice.Commandf("(umask 077 && %s >%s)", strings.Join(pipeline, " | "), unpacked))
	}

	var lines []advice.Hint
	for _, member := range members {
		if u.isZip {
			lines = append(lines, line("unzip -p "+file+" "+text.Quote(member)))
		} else {
			lines = append(lines, line("tar -xOf - -- "+text.Quote(member)))
		}
	}
	if len(members) == 0 {
		lines = []advice.Hint{line()}
	}

	return fail.WithHint(err, "unpack the snapshot that you want, and repeat the command with %s:\n%s", unpacked, advice.Lines(lines...))
}
