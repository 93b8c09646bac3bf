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

// credentials returns the given credentials, or nil.
func (o Opener) credentials() aws.CredentialsProvider {
	if o.AccessKey == "" {
		return nil
	}
	trim := textfile.TrimLineBreak
	return credentials.NewStaticCredentialsProvider(trim(o.AccessKey), trim(o.SecretKey), trim(o.SessionToken))
}

// trimVariables removes a line break from the end of each variable of AWS tools. It changes the environment of the
// process, because the SDK reads that itself, and has no option for some of the variables.
func trimVariables() {
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		trimmed := textfile.TrimLineBreak(value)
		if strings.HasPrefix(name, "AWS_") && trimmed != value {
			_ = os.Setenv(name, trimmed) // fails only for names that no environment has
		}
	}
}

// missing reports whether the SDK found no credentials in any place. The instance's role is the last place that it
// tries. These errors have no type.
func missing(err error) bool {
	return err != nil && strings.Contains(err.Error(), "get credentials:") && strings.Contains(err.Error(), "no EC2 IMDS role found")
}

// fromTokenService reports whether a request was not sent because the SDK got no credentials for a role from STS.
// That service uses some of the error codes of S3, with another meaning.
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

// renewableError is the error of a request whose credentials the SDK renews, as it does for a role.
type renewableError struct{ error }

func (e renewableError) Unwrap() error { return e.error }

// markRenewable makes each error of a client a [renewableError].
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
