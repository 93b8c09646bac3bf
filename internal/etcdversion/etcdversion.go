// Package etcdversion decides which versions of etcd can start with restored data.
//
// Since 3.6, etcd writes a storage version into its db, and exits if the storage version is newer than the binary
// (schema.Validate). Earlier versions ignore the storage version. The cluster version does not matter, because a restored
// cluster negotiates it again.
package etcdversion

import (
	"fmt"
	"regexp"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/etcdha/etcdha/internal/fail"
)

// firstStrict is the first etcd version that checks the storage version.
const firstStrict = "3.6"

// Server describes the etcd binary that will start with the restored data.
type Server struct {
	Version string `json:"version,omitempty"` // empty if unknown
	From    string `json:"from,omitempty"`    // the file or flag that selects the version
}

// Check returns a [fail.ErrUnsafe] if the server is known to reject a db with the given storage version.
func (s Server) Check(storage string) error {
	if Older(s.Version, firstStrict) || !Older(s.Version, storage) {
		return nil
	}
	return fail.WithHint(fail.Unsafef("etcd %s cannot start with data from etcd %s", s.Version, minorOf(storage)),
		"change %s so that etcd %s or later is used, or restore a backup from before the upgrade", s.From, minorOf(storage))
}

// Limit returns a warning that older etcd versions may reject a db with the given storage version. It returns "" if every
// etcd version accepts the db.
func Limit(storage string) string {
	if !Older(firstStrict, storage) {
		return ""
	}
	return fmt.Sprintf("the data comes from etcd %s, and an older etcd may not start with it", minorOf(storage))
}

// Older reports whether the first version has an earlier minor release than the second. It returns false if either version
// is unknown.
func Older(a, b string) bool {
	first := minorOf(a)
	second := minorOf(b)
	return first != nil && second != nil && first.LessThan(second)
}

// minorOf returns a version without its patch release, or nil if it is invalid.
func minorOf(text string) *version.Version {
	v, err := version.ParseGeneric(text)
	if err != nil {
		return nil
	}
	return version.MajorMinor(v.Major(), v.Minor())
}

var imageTag = regexp.MustCompile(`:v?(\d+\.\d+\.\d+)[^/]*$`)

// OfImage returns the version in the tag of an image, or "".
func OfImage(image string) string {
	if found := imageTag.FindStringSubmatch(image); found != nil {
		return found[1]
	}
	return ""
}
