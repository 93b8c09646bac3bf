package timer

import (
	"fmt"
	"time"
)

// Unusual is the duration after which a wait counts as unusually long. etcd and kube-apiserver start sooner on a healthy host.
const Unusual = 30 * time.Second

// Reason returns the progress message for a wait. It appends the last error only after an unusually long wait, because
// errors are normal while a program is starting.
func Reason(what string, lastError any, waited time.Duration) string {
	if waited < Unusual {
		return what
	}
	return fmt.Sprintf("%s: %v", what, lastError)
}
