package s3

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// protocol names the expected type of server in errors about invalid responses.
const protocol bucket.Protocol = "an S3 server"

// checkResponses adds middleware that rejects non-S3 responses before the SDK parses them. The SDK would treat a web
// page as an empty listing, and would read a response of any length.
func checkResponses(stack *middleware.Stack) error {
	return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("CheckResponse", checkResponse), middleware.After)
}

func checkResponse(ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler) (
	out middleware.DeserializeOutput, metadata middleware.Metadata, err error,
) {
	out, metadata, err = next.HandleDeserialize(ctx, in)
	response, ok := out.RawResponse.(*smithyhttp.Response)
	if err != nil || !ok {
		return out, metadata, err
	}

	succeeded := response.StatusCode/100 == 2
	switch awsmiddleware.GetOperationName(ctx) {
	case "GetObject", "HeadObject":
		if succeeded { // the body is the object's content, not an XML document
			return out, metadata, checkObject(response)
		}
	}
	return out, metadata, protocol.CheckDocument(response.Response)
}

// checkObject checks that the response headers describe an object. It also copies the upload ID from Google's metadata
// header to Amazon's.
func checkObject(response *smithyhttp.Response) error {
	if id := response.Header.Get("X-Goog-Meta-" + idName); id != "" {
		response.Header.Set("X-Amz-Meta-"+idName, id)
	}
	return protocol.CheckObject(response.Response)
}

// followToTLS allows a redirect only from HTTP to HTTPS on the same host. Otherwise, another host would receive the
// objects and could pose as the store.
func followToTLS(r *http.Request, via []*http.Request) error {
	if from := via[len(via)-1].URL; from.Scheme == "http" && r.URL.Scheme == "https" && from.Hostname() == r.URL.Hostname() {
		return nil
	}
	return http.ErrUseLastResponse
}

// listPage requests one page of a listing, and checks that it belongs to the store's bucket. A server that ignores the
// bucket in the host name may return another document, such as the list of buckets. The store would then appear to be
// empty.
func (s *Store) listPage(ctx context.Context, in *s3.ListObjectsV2Input) (*s3.ListObjectsV2Output, error) {
	in.Bucket = &s.Bucket
	page, err := s.client.ListObjectsV2(ctx, in)
	if err == nil {
		err = s.checkBucket(page.Name)
	}
	if err != nil {
		return nil, s.blameEndpoint(err)
	}
	return page, nil
}

// checkBucket checks that a listing names the requested bucket. It allows two differences: an access point may return
// the name of the underlying bucket, and Ceph omits the tenant.
func (s *Store) checkBucket(listed *string) error {
	actual := aws.ToString(listed)
	mayDiffer := strings.HasSuffix(s.Bucket, "-s3alias") || strings.HasSuffix(s.Bucket, ":"+actual)
	if actual == s.Bucket || actual != "" && mayDiffer {
		return nil
	}

	if actual == "" {
		return protocol.Foreign("it is not a listing of bucket " + s.Bucket)
	}
	return protocol.Foreign(fmt.Sprintf("it is a listing of bucket %.80q instead of %s", actual, s.Bucket))
}
