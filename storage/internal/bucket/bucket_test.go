package bucket

import (
	"errors"
	"io"
	"net/http"
	"testing"
	"time"
)

// The parts have room for twice the announced size, and the buffers fit into memory.
func TestParts(t *testing.T) {
	for _, maxSize := range []int64{0, 1, defaultPart - 1, defaultPart, 8 << 30, 40 << 30, 78 << 30} {
		size, buffers := planParts(maxSize, 0)
		if size < 5<<20 {
			t.Errorf("%d bytes: got parts of %d bytes, want at least 5 MiB", maxSize, size)
		}
		if size*maxParts < 2*maxSize {
			t.Errorf("%d bytes: all parts hold %d bytes, want at least twice the object", maxSize, size*maxParts)
		}
		if buffers < 2 {
			t.Errorf("%d bytes: got %d buffers, want at least 2", maxSize, buffers)
		}
		if all := int64(buffers+1) * size; all > maxBuffers { // the first one needs twice its size while it grows
			t.Errorf("%d bytes take buffers of %d bytes, want %d at most", maxSize, all, maxBuffers)
		}
	}
}

// Reading a document ends after a time limit, even if the read blocks.
func TestReadDocumentTimesOut(t *testing.T) {
	body, server := io.Pipe()
	go func() { _, _ = io.WriteString(server, "<ListBucketResult>") }() // and nothing else
	if content, err := readDocument(body, 10*time.Millisecond); !errors.Is(err, errTooLong) {
		t.Errorf("read %q, %v; want %v", content, err, errTooLong)
	}
}

// A Put that is stopped after its last byte still gets the response, which tells it what to clean up. A Put that is stopped
// earlier sends nothing more.
func TestStoppedBody(t *testing.T) {
	var stop error
	b := Body(t.Context(), []byte("content"), func() error { return stop })
	if _, err := io.ReadFull(b, make([]byte, len("content"))); err != nil {
		t.Fatal(err)
	}
	stop = errors.New("interrupted")
	if rest, err := io.ReadAll(b); len(rest) > 0 || err != nil {
		t.Errorf("after the last byte: %q, %v", rest, err)
	}
	if _, err := b.Seek(-1, io.SeekEnd); err != nil {
		t.Fatal(err)
	}
	if rest, err := io.ReadAll(b); len(rest) > 0 || !errors.Is(err, stop) {
		t.Errorf("before the last byte: %q, %v", rest, err)
	}
}

// Requests for credentials never go through a proxy.
func TestNearbyAddresses(t *testing.T) {
	t.Setenv("NO_PROXY", "internal.example.com,10.0.0.0/8")
	t.Setenv("HTTP_PROXY", "http://proxy.example.com:3128")
	t.Setenv("HTTPS_PROXY", "http://proxy.example.com:3128")
	for _, setting := range []string{"", "http://proxy.example.com:3128"} {
		choose := proxyFor(setting)
		for asked, want := range map[string]bool{
			"https://s3.eu-central-1.amazonaws.com/backups": true,
			"http://s3.example.com:9000/":                   true,
			"https://192.0.2.1/":                            true,
			"https://sts.amazonaws.com/":                    true,
			"https://[2001:db8::1]/":                        true,
			"http://169.254.169.254/latest/api/token":       false, // of an instance
			"http://[fd00:ec2::254]/latest/api/token":       false,
			"http://169.254.170.2/v2/credentials":           false, // of a container
			"http://169.254.170.23/v1/credentials":          false, // of a pod
			"http://[fd00:ec2::23]/v1/credentials":          false,
			"http://[fe80::1%25eth0]/":                      false,
			"http://[::ffff:169.254.169.254]/":              false,
			"http://127.0.0.1:9000/":                        false,
			"https://localhost:9000/":                       false,
			"http://[::1]/":                                 false,
			"https://s3.internal.example.com/":              false,
			"https://10.1.2.3/":                             false,
		} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, asked, nil)
			if err != nil {
				t.Fatal(err)
			}
			if proxy, err := choose(r); (proxy != nil) != want || err != nil {
				t.Errorf("with setting %q, %s goes through %v (%v)", setting, asked, proxy, err)
			}
		}
	}
}
