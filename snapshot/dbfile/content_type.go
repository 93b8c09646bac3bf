package dbfile

import (
	"bytes"
	"io"
	"net/http"
	"strings"
)

// signatures lists the leading bytes of file types that people mistake for a snapshot. It covers only types that
// [http.DetectContentType] does not recognize.
var signatures = []struct{ begin, name string }{
	{"SQLite format 3\x00", "an SQLite database"}, // the datastore of k3s when it runs without etcd
	{"\x28\xb5\x2f\xfd", "zstd data"},
	{"\xfd7zXZ\x00", "xz data"},
	{"BZh", "bzip2 data"},
	{"age-encryption.org/", "encrypted by age"},
}

// contentType describes the type of a file that is not a db. It returns "" if the type is unknown.
func (f *File) contentType() string {
	head := make([]byte, 512) // DetectContentType reads at most 512 bytes
	n, err := f.r.ReadAt(head, 0)
	if n == 0 || err != nil && err != io.EOF {
		return ""
	}
	head = head[:n]

	for _, s := range signatures {
		if bytes.HasPrefix(head, []byte(s.begin)) {
			return s.name
		}
	}

	switch content := http.DetectContentType(head); {
	case strings.HasPrefix(content, "text/html"):
		return "an HTML page"
	case strings.HasPrefix(content, "text/xml"):
		return "an XML document"
	case strings.HasPrefix(content, "text/"):
		return "text"
	case content != "application/octet-stream":
		return content // such as application/zip
	}
	return ""
}
