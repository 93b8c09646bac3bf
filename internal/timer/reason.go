package timer

import (
	"fmt"
	"time"
)

// Unusual is longer than etcd or kube-apiserver take to start on a healthy host.
const Unusual = 30 * time.Second

// Reason returns the text for a wait. A program that is starting answers with errors, so the last error follows only when the wait
// has become unusually long.
func Reason(what string, lastError any, waited time.Duration) string {
	if waited < Unusual {
		return what
	}
	return fmt.Sprintf("%s: %v", what, lastError)
}
