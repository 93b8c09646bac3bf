package s3

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/smithy-go/middleware"
)

// renewingCredentials provides the credentials of a store, which may stay open for months. Unlike the SDK's providers, it
// follows changes of the shared files, and returns the reason why expired credentials were not renewed.
type renewingCredentials struct {
	load func(context.Context) (aws.Config, error)

	mu       sync.Mutex
	provider aws.CredentialsProvider
	files    sharedFiles // as they were just before provider was loaded
}

// sharedFiles identifies the content of the AWS configuration file and of the credentials file.
type sharedFiles [2]struct{ modified, size int64 }

func statSharedFiles() (files sharedFiles) {
	for i, name := range []string{
		cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename()),
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename()),
	} {
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() { // a pipe can be read only once
			files[i].modified = info.ModTime().UnixNano()
			files[i].size = info.Size()
		}
	}
	return files
}

// Retrieve implements [aws.CredentialsProvider].
func (r *renewingCredentials) Retrieve(ctx context.Context) (aws.Credentials, error) {
	return r.current(ctx).Retrieve(ctx)
}

// current returns the provider for the shared files as they are now. While a file is invalid or has lost its keys, as in the
// middle of a rewrite, the previous provider stays in use.
func (r *renewingCredentials) current(ctx context.Context) aws.CredentialsProvider {
	r.mu.Lock()
	defer r.mu.Unlock()

	files := statSharedFiles()
	if files == r.files {
		return r.provider
	}

	cfg, err := r.load(ctx)
	hasLostKeys := isInstanceRole(cfg.Credentials) && !isInstanceRole(r.provider)
	if err == nil && !hasLostKeys {
		r.provider = cfg.Credentials
		r.files = files
	}
	return r.provider
}

// isInstanceRole reports whether the SDK has chosen its last resort, the role of the instance.
func isInstanceRole(provider aws.CredentialsProvider) bool {
	return aws.IsCredentialsProvider(provider, new(ec2rolecreds.Provider))
}

// renewExpired adds middleware that renews the credentials if the server refuses them after they have expired.
//
// If a renewal fails, the SDK only logs the reason, and signs with the old credentials for at least another minute. That is useful
// as long as the server accepts them.
func (r *renewingCredentials) renewExpired(stack *middleware.Stack) error {
	renew := func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (
		middleware.FinalizeOutput, middleware.Metadata, error,
	) {
		out, metadata, err := next.HandleFinalize(ctx, in)
		if code(err) == codeBadRequest || slices.Contains(refusedKeyCodes, code(err)) { // a HEAD response has no exact code
			err = r.renewAfter(ctx, err)
		}
		return out, metadata, err
	}

	return stack.Finalize.Insert(middleware.FinalizeMiddlewareFunc("RenewExpired", renew), "Retry", middleware.After)
}

// renewAfter returns the error of a refused attempt: the refusal itself if the credentials have not expired, a [renewedError] if
// it has got new ones, or else the error of their source.
func (r *renewingCredentials) renewAfter(ctx context.Context, refusal error) error {
	cache, ok := r.current(ctx).(*aws.CredentialsCache)
	if !ok {
		return refusal
	}

	keys, err := cache.Retrieve(ctx)
	hasExpired := keys.Expired() || keys.CanExpire && code(refusal) == codeExpired // the server's clock may be ahead
	if err != nil || !hasExpired {
		return refusal
	}

	cache.Invalidate() // an empty cache returns the error of its source
	if _, err := cache.Retrieve(ctx); err != nil {
		return fmt.Errorf("get credentials: %w", err) // as the SDK wraps it
	}
	return renewedError{refusal}
}

// renewedError wraps the refusal of credentials that have been replaced since. The request can be repeated.
type renewedError struct{ error }

func (e renewedError) Unwrap() error { return e.error }
