package s3test

import (
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// Dialect imitates how another S3 server treats requests, based on its documentation, source or bug
// reports.
type Dialect struct {
	Name string
	// Hear gets each request. It refuses a request by returning a status and an error code, or removes
	// headers that this server does not know.
	Hear func(*http.Request) (status int, code string)
	// Tell changes the headers of a response; it may be nil.
	Tell func(http.Header)
}

// Dialects are the dialects of servers that tests cannot run.
var Dialects = []Dialect{
	{"Google Cloud Storage", google, googleMetadata},
	{"Backblaze B2", first(noTrailer, noCondition), nil},
	{"Backblaze B2 before checksums", first(noChecksum, noCondition), nil},
	{"ONTAP", noChecksum, nil},
	{"MinIO before 2025", composite, nil},
	{"Cloudflare R2", first(noTrailer, noWholeSum), nil},
	{"Garage", first(noTrailer, deafToCondition, composite), nil},
	{"OVH before conditional writes", noCondition, nil},
}

type hearing = func(*http.Request) (int, string)

// first combines request hooks. The combined hook returns the first refusal.
func first(parts ...hearing) hearing {
	return func(r *http.Request) (int, string) {
		for _, hear := range parts {
			if status, code := hear(r); status != 0 {
				return status, code
			}
		}
		return 0, ""
	}
}

func isWrite(r *http.Request) bool { return r.Method == http.MethodPut || r.Method == http.MethodPost }

// google changes a header before it checks the signature, and does not support Amazon's checksums and
// conditions.
func google(r *http.Request) (int, string) {
	if strings.Contains(r.Header.Get("Authorization"), "accept-encoding") {
		return http.StatusForbidden, "SignatureDoesNotMatch"
	}
	strip(r, "X-Amz-Checksum-", "X-Amz-Sdk-Checksum-")
	_, _ = deafToCondition(r)
	return noTrailer(r)
}

func googleMetadata(h http.Header) {
	for name, values := range h {
		if key, ok := strings.CutPrefix(name, "X-Amz-Meta-"); ok {
			h.Del(name)
			h["X-Goog-Meta-"+key] = values
		}
	}
}

func noTrailer(r *http.Request) (int, string) {
	if r.Header.Get("X-Amz-Trailer") != "" {
		return http.StatusBadRequest, "InvalidArgument"
	}
	return 0, ""
}

func noChecksum(r *http.Request) (int, string) {
	for name := range r.Header {
		if strings.HasPrefix(name, "X-Amz-Checksum-") || strings.HasPrefix(name, "X-Amz-Sdk-Checksum-") {
			return http.StatusBadRequest, "InvalidArgument"
		}
	}
	return noTrailer(r)
}

func noCondition(r *http.Request) (int, string) {
	if isWrite(r) && r.Header.Get("If-None-Match") != "" {
		return http.StatusNotImplemented, "NotImplemented"
	}
	return 0, ""
}

func deafToCondition(r *http.Request) (int, string) {
	if isWrite(r) {
		strip(r, "If-None-Match")
	}
	return 0, ""
}

// composite supports only the checksum of the parts' checksums for an upload in parts.
func composite(r *http.Request) (int, string) {
	strip(r, "X-Amz-Checksum-Type")
	return 0, ""
}

// noWholeSum refuses the checksum of the whole object at the end of an upload in parts.
func noWholeSum(r *http.Request) (int, string) {
	if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") && r.Header.Get("X-Amz-Checksum-Type") != "" {
		return http.StatusBadRequest, "InvalidRequest"
	}
	strip(r, "X-Amz-Checksum-Type")
	return 0, ""
}

func strip(r *http.Request, prefix string, more ...string) {
	for name := range r.Header {
		for _, p := range append(more, prefix) {
			if strings.HasPrefix(name, p) {
				r.Header.Del(name)
			}
		}
	}
}

// Speak makes the proxy imitate another server. It signs a changed request again.
func (p *Proxy) Speak(d Dialect) {
	if d.Hear == nil {
		p.Imitate(nil, d.Tell)
		return
	}
	p.Imitate(func(r *http.Request) (int, string) {
		before := len(r.Header)
		status, code := d.Hear(r)
		if status == 0 && len(r.Header) != before {
			p.sign(r)
		}
		return status, code
	}, d.Tell)
}

func (p *Proxy) sign(r *http.Request) {
	at, err := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
	if err != nil {
		return // it was not signed; the server reports that
	}
	keys := aws.Credentials{AccessKeyID: p.server.AccessKey, SecretAccessKey: p.server.SecretKey}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	_ = signer.SignHTTP(r.Context(), keys, r, r.Header.Get("X-Amz-Content-Sha256"), "s3", region, at) // the server reports an error
}
