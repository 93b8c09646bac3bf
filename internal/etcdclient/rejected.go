package etcdclient

import "slices"

// rejections lists the failure reasons for a certificate or a password that the client or the server has rejected.
var rejections = []string{wrongPassword, needsUser, needsCertificate, notAccepted, notForClients, notForHost, unknownCA}

// IsRejected reports whether an error shows that authentication failed at all endpoints. The error may join the errors of
// several requests. A loopback endpoint that fails for another reason is ignored, because the local etcd may not be
// running yet.
func IsRejected(err error) (isRejected bool) {
	for _, e := range endpointErrors(err) {
		switch {
		case slices.Contains(rejections, e.reason):
			isRejected = true
		case !OnLoopback(e.endpoint):
			return false
		}
	}
	return isRejected
}

// endpointErrors returns the error of each request in a tree of errors.
func endpointErrors(err error) (all []*endpointError) {
	switch e := err.(type) { //nolint:errorlint // errors.As would find only the first one
	case *endpointError:
		return []*endpointError{e}
	case interface{ Unwrap() error }:
		return endpointErrors(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, part := range e.Unwrap() {
			all = append(all, endpointErrors(part)...)
		}
	}
	return all
}
