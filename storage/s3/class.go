package s3

import (
	"bytes"
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// coldClasses are the classes of Amazon and Google that bill a minimum size or time for each object.
var coldClasses = []types.StorageClass{"STANDARD_IA", "ONEZONE_IA", "GLACIER_IR", "NEARLINE", "COLDLINE", "ARCHIVE"}

// class returns the storage class of this object. Other classes than cold ones apply to all objects, because they may select a place.
func (u *upload) class() types.StorageClass {
	if slices.Contains(coldClasses, u.StorageClass) && !u.in.SuitsColdStorage() {
		return types.StorageClassStandard
	}
	return u.StorageClass
}

// probeClass puts an object that is large enough for every class.
func (s *Store) probeClass(ctx context.Context, key string) (string, error) {
	if err := s.Put(ctx, key, bytes.NewReader(make([]byte, bucket.MinColdSize))); err != nil {
		return "", err
	}
	return "the server accepts " + string(s.StorageClass), nil
}
