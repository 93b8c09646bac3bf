package azblob

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// parseSAS returns a shared access signature (SAS) as a query string. It accepts all forms that the Azure portal shows:
// a bare query, a query with a leading question mark, or a full URL.
func parseSAS(text string) (string, error) {
	text = strings.Trim(text, `"' `)
	query, err := url.ParseQuery(text[strings.Index(text, "?")+1:])
	if err != nil || query.Get("sig") == "" {
		return "", fail.WithHint(fail.Usagef("the SAS is malformed, or has no signature"),
			"a SAS looks like sv=...&sp=...&sig=...; quote it in the shell, because it contains ampersands")
	}

	query.Set("sig", strings.ReplaceAll(query.Get("sig"), " ", "+")) // restore unescaped plus signs, which were parsed as spaces
	return query.Encode(), nil
}

// expiryWarning is the remaining lifetime of a shared access signature (SAS) below which the store logs a warning. It leaves
// time to create a new SAS and distribute it to all hosts.
const expiryWarning = 14 * 24 * time.Hour

// expiryOf returns when a SAS expires. It returns zero if the SAS has no expiry time of its own because it uses a
// stored access policy.
func expiryOf(sas string) time.Time {
	query, _ := url.ParseQuery(sas) // cannot fail, because parseSAS encoded the query
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", time.DateOnly} {
		if end, err := time.Parse(layout, query.Get("se")); err == nil {
			return end.UTC()
		}
	}
	return time.Time{}
}

// Expires implements [storage.Expirer].
func (s *store) Expires() time.Time { return s.sender.expires }

// expiredError reports that the server refused a request after the SAS had expired.
type expiredError struct{ end time.Time }

func (e expiredError) Error() string { return "the SAS has expired at " + e.end.Format(time.RFC3339) }

func (s *sender) checkExpiry(response *http.Response) error {
	if response.StatusCode == http.StatusForbidden && !s.expires.IsZero() && s.now().After(s.expires) {
		return expiredError{s.expires}
	}
	return nil
}
