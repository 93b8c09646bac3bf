package foreign

import (
	"bytes"
	"io"
	"path"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const (
	// certainLineEnds is the number of LFs that do not all follow a CR by chance. In random data, the odds are 1 in 2^32.
	certainLineEnds = 4

	// sectorSize divides the size of every db.
	sectorSize = 512
)

// CheckLineEnds returns a [fail.ErrVerification] if a terminal has put a CR before each LF of a plain or packed snapshot. That
// happens in a copy made with "kubectl exec -t ... cat". The hint shows how to repair the file with the given name.
//
// Of an intact snapshot, CheckLineEnds reads only the meta pages. It reads any other file up to the first LF without a CR.
func CheckLineEnds(r io.ReaderAt, size int64, name string) error {
	if db, err := dbfile.Open(r, size); err == nil && db.Size() == db.Extent() {
		return nil
	}

	added, err := countAddedCRs(io.NewSectionReader(r, 0, size))
	if err != nil || added == 0 {
		return err
	}

	explainsSize := (size-added)%sectorSize == dbfile.DigestSize
	if added < certainLineEnds && !explainsSize {
		return nil
	}

	repaired := text.Quote(path.Base(name) + ".repaired")
	return fail.WithHint(fail.Verificationf("a terminal has changed the line ends of the file from LF to CR LF"),
		"copy the file again without a terminal: omit -t from kubectl exec, docker exec or ssh\n"+
			"or undo the change, and let the digest prove the result:\n  %s\n  %s",
		advice.Commandf(`(umask 077 && perl -pe 's/\r\n/\n/' <%s >%s)`, text.Quote(name), repaired),
		advice.Command("etcdha snapshot verify "+repaired))
}

// countAddedCRs returns the number of LFs in a binary file if each of them follows a CR, and 0 otherwise. It returns 0 for text,
// such as armored age, where CR LF is a valid line end.
func countAddedCRs(r io.Reader) (int64, error) {
	var count int64
	isBinary := false

	// The first byte of the buffer is the last byte of the previous read.
	buffer := make([]byte, 1+headSize)
	for {
		n, err := r.Read(buffer[1:])
		chunk := buffer[1 : 1+n]

		lineEnds := bytes.Count(chunk, []byte("\n"))
		if lineEnds != bytes.Count(buffer[:1+n], []byte("\r\n")) {
			return 0, nil
		}
		count += int64(lineEnds)
		isBinary = isBinary || bytes.IndexByte(chunk, 0) >= 0
		buffer[0] = buffer[n]

		switch {
		case err == io.EOF && isBinary:
			return count, nil
		case err == io.EOF:
			return 0, nil
		case err != nil:
			return 0, err
		}
	}
}
