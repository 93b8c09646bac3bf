package azblob

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// parseSAS returns the query of a shared access signature. The portal shows it alone, after a question mark, and in a URL.
func parseSAS(text string) (string, error) {
	text = strings.Trim(text, `"' `)
	query, err := url.ParseQuery(text[strings.Index(text, "?")+1:])
	if err != nil || query.Get("sig") == "" {
		return "", fail.WithHint(fail.Usagef("the SAS is malformed, or has no signature"),
			"a SAS looks like sv=...&sp=...&sig=...; quote it in the shell, because it contains ampersands")
	}
	query.Set("sig", strings.ReplaceAll(query.Get("sig"), " ", "+")) // base64 that was not escaped
	return query.Encode(), nil
}

// expiryWarning leaves time to make a new SAS, and to bring it to all hosts.
const expiryWarning = 14 * 24 * time.Hour

// expiryOf returns the end of a SAS, or zero if a stored access policy has it.
func expiryOf(sas string) time.Time {
	query, _ := url.ParseQuery(sas) // parseSAS has encoded it
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", time.DateOnly} {
		if end, err := time.Parse(layout, query.Get("se")); err == nil {
			return end.UTC()
		}
	}
	return time.Time{}
}

// Expires implements [storage.Expirer].
func (s *store) Expires() time.Time { return s.sender.expires }

// expiredError is a refusal after the end of the SAS.
type expiredError struct{ end time.Time }

func (e expiredError) Error() string { return "the SAS has expired at " + e.end.Format(time.RFC3339) }

func (s *sender) checkExpiry(response *http.Response) error {
	if response.StatusCode == http.StatusForbidden && !s.expires.IsZero() && s.now().After(s.expires) {
		return expiredError{s.expires}
	}
	return nil
}
