package s3

import (
	"bytes"
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// coldClasses lists the Amazon and Google storage classes that bill each object for a minimum size or duration.
var coldClasses = []types.StorageClass{"STANDARD_IA", "ONEZONE_IA", "GLACIER_IR", "NEARLINE", "COLDLINE", "ARCHIVE"}

// class returns the storage class for this object. A cold class is used only for objects that suit cold storage. Any
// other class applies to all objects, because it may determine where they are stored.
func (u *upload) class() types.StorageClass {
	if slices.Contains(coldClasses, u.StorageClass) && !u.in.SuitsColdStorage() {
		return types.StorageClassStandard
	}
	return u.StorageClass
}

// probeClass tests whether the server accepts the configured storage class. The test object is large enough for cold classes.
func (s *Store) probeClass(ctx context.Context, key string) (string, error) {
	if err := s.Put(ctx, key, bytes.NewReader(make([]byte, bucket.MinColdSize))); err != nil {
		return "", err
	}
	return "the server accepts " + string(s.StorageClass), nil
}
