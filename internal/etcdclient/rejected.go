package etcdclient

import "slices"

// rejections are the reasons if a server and its client do not accept each other's certificate or password.
var rejections = []string{wrongPassword, needsUser, needsCertificate, notAccepted, notForClients, notForHost, unknownCA}

// IsRejected reports whether authentication has failed at all endpoints, as far as the error of one or several requests says.
// Other failures on loopback do not count, because the etcd of this host may not run yet.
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
