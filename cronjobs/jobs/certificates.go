package jobs

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status"
)

// certificates returns the expiry dates of the certificates in use. If o is not nil, the certificates of its members
// are included.
func (w *Worker) certificates(o *membership.Observation) []status.Certificate {
	var all []status.Certificate

	// If a file cannot be read, the connections that use it report the error.
	if ends, err := expiries(w.cluster.Cert); err == nil {
		all = append(all, status.Certificate{Name: "client", Expires: ends[0]})
	}
	if ends, err := expiries(w.cluster.CACert); err == nil {
		// Use the first CA certificate that has not expired. After a renewal, the file often still contains the old
		// certificate.
		i := slices.IndexFunc(ends, func(end time.Time) bool { return end.After(w.Now()) })
		all = append(all, status.Certificate{Name: "CA", Expires: ends[max(i, 0)]})
	}

	if o == nil {
		return all
	}

	for _, m := range o.Listed() {
		if m.Status != nil && !m.Status.CertificateExpires.IsZero() {
			all = append(all, status.Certificate{Name: "server of " + m.Label(), Expires: m.Status.CertificateExpires})
		}
		if end := m.PeerCertificateExpires(); !end.IsZero() && len(o.Listed()) > 1 {
			all = append(all, status.Certificate{Name: "peer of " + m.Label(), Expires: end})
		}
	}
	return all
}

// expiries returns when the certificates of a PEM file expire, sorted. A file without certificates is an error.
func expiries(file string) ([]time.Time, error) {
	all, err := etcdclient.CertificatesIn(file)
	var ends []time.Time
	for _, certificate := range all {
		ends = append(ends, certificate.NotAfter)
	}
	slices.SortFunc(ends, time.Time.Compare)
	return ends, err
}
