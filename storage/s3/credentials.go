package s3

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"

	"github.com/etcdha/etcdha/internal/textfile"
)

// credentials returns a provider for the Opener's static keys, or nil if no keys are set.
func (o Opener) credentials() aws.CredentialsProvider {
	if o.AccessKey == "" {
		return nil
	}
	trim := textfile.TrimLineBreak
	return credentials.NewStaticCredentialsProvider(trim(o.AccessKey), trim(o.SecretKey), trim(o.SessionToken))
}

// trimVariables removes a trailing line break from each AWS_* environment variable. It has to modify the process
// environment, because the SDK reads some variables directly and offers no way to override them.
func trimVariables() {
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		trimmed := textfile.TrimLineBreak(value)
		if strings.HasPrefix(name, "AWS_") && trimmed != value {
			_ = os.Setenv(name, trimmed) // cannot fail, because the name comes from the environment
		}
	}
}

// isNoCredentials reports whether err means that the SDK found no credentials at all. It looks for a failure of the
// instance role, which the SDK tries last. It matches the message, because the error has no distinct type.
func isNoCredentials(err error) bool {
	return err != nil && strings.Contains(err.Error(), "get credentials:") && strings.Contains(err.Error(), "no EC2 IMDS role found")
}

// fromTokenService reports whether err comes from STS, the service that issues credentials for a role. In that case, no
// request was sent to S3. STS shares some error codes with S3, but with different meanings.
func fromTokenService(err error) bool {
	operation, ok := errors.AsType[*smithy.OperationError](err)
	return ok && (operation.Service() == "STS" || fromTokenService(operation.Err))
}

func tokenServiceHint(err error) string {
	if _, hasAnswered := errors.AsType[smithy.APIError](err); !hasAnswered {
		return "check that this host reaches the token service and trusts its certificate; AWS_ENDPOINT_URL_STS sets its address"
	}
	return "check AWS_ROLE_ARN or the profile's role_arn, and that the role's trust policy allows this identity. " +
		"For a pod, the policy has to name its namespace and service account"
}

// renewableError wraps the error of a request that used automatically renewed credentials, such as a role's credentials.
type renewableError struct{ error }

func (e renewableError) Unwrap() error { return e.error }

// markRenewable adds middleware that wraps every error in a [renewableError].
func markRenewable(stack *middleware.Stack) error {
	mark := func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (
		middleware.InitializeOutput, middleware.Metadata, error,
	) {
		out, metadata, err := next.HandleInitialize(ctx, in)
		if err != nil {
			err = renewableError{err}
		}
		return out, metadata, err
	}

	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("MarkRenewable", mark), middleware.Before)
}
