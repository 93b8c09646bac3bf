package option

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3"
)

// ObjectURL is the placeholder that help texts show for an argument that is the S3 URL of a snapshot saved by another tool.
// An argument shown as [FileOrID] accepts such a URL too.
const ObjectURL = objectScheme + "BUCKET/KEY"

const objectScheme = "s3://"

// IsObject reports whether an argument names an object in a bucket. A file with that name takes precedence.
func IsObject(arg string) bool {
	if !strings.HasPrefix(arg, objectScheme) {
		return false
	}

	_, err := os.Lstat(arg)
	return err != nil
}

// An Object is an object in a bucket that is open for reading. The caller closes it.
type Object struct {
	io.ReadCloser
	Name string // the object's URL, including the settings needed to open it
	Size int64  // bytes
}

// OpenObject opens the object that an argument names.
func (o *Store) OpenObject(ctx context.Context, c *cmdline.Call, arg string) (*Object, error) {
	b, key, err := o.openBucket(ctx, c, arg)
	if err != nil {
		return nil, err
	}
	if key == "" || strings.HasSuffix(key, "/") {
		return nil, b.explainMissing(ctx, key)
	}

	r, size, err := b.OpenForeign(ctx, key)
	if errors.Is(err, storage.ErrNotExist) {
		return nil, b.explainMissing(ctx, key)
	}
	if err != nil {
		return nil, fmt.Errorf("bucket %s: %w", b.Bucket, err)
	}

	if err := b.checkNotOurs(c, key); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return &Object{ReadCloser: r, Name: b.urlOf(key), Size: size}, nil
}

// Download writes the content of the object to w.
func (o *Object) Download(ctx context.Context, c *cmdline.Call, w io.Writer) error {
	c.Log.Info("downloading", "object", o.Name, "size", console.Size(o.Size))

	_, err := io.Copy(progress.Writer(ctx, w, o.Size, c.Progress("download")), o)
	if err != nil {
		return fmt.Errorf("download %s: %w", o.Name, err)
	}
	return nil
}

// fromObject downloads an object to an unnamed temporary file, which disappears when the process exits.
func (o *Store) fromObject(ctx context.Context, c *cmdline.Call, arg string) (*source.Source, error) {
	object, err := o.OpenObject(ctx, c, arg)
	if err != nil {
		return nil, err
	}
	defer object.Close()

	spool, err := snapshot.NewSpoolFor(ctx, c.SpoolDir, object.Size)
	if err != nil {
		return nil, fmt.Errorf("download %s: %w", object.Name, err)
	}
	if err := object.Download(ctx, c, spool); err != nil {
		return nil, errors.Join(err, spool.Close())
	}

	src, err := source.FromObject(object.Name, spool, o.identitiesToUnpack(ctx, c, object.Name), cmdline.Now)
	if err != nil {
		return nil, errors.Join(err, spool.Close())
	}
	return src, nil
}

// bucket is a whole S3 bucket, opened with the settings from the URL, the flags and the environment.
type bucket struct{ *s3.Store }

// openBucket opens the bucket in an object's URL, and returns the object's key. As in other S3 clients, the key is not
// percent-encoded. The key ends at the last question mark, where the settings begin.
func (o *Store) openBucket(ctx context.Context, c *cmdline.Call, arg string) (_ bucket, key string, _ error) {
	place := strings.TrimPrefix(arg, objectScheme)
	query := ""
	if i := strings.LastIndex(place, "?"); i >= 0 {
		place, query = place[:i], place[i:]
	}

	name, key, _ := strings.Cut(place, "/")
	// Detect a URL of the form s3://ID:SECRET@BUCKET. If the secret contains a slash, the "@" ends up in the variable key.
	if strings.Contains(name, ":") && strings.Contains(key, "@") {
		err := fail.Usagef("the S3 URL contains credentials")
		return bucket{}, "", fail.WithHint(err, "set %s instead", s3.Kind.Credentials.Usual)
	}

	u, err := storage.ParseURL(o.WithParams(objectScheme + name + query))
	if err != nil {
		return bucket{}, "", fail.WithHint(fail.Usagef("the S3 URL is malformed"), "an object has the form %s?setting=value", ObjectURL)
	}
	store, err := s3.Opener{Now: cmdline.Now, Random: cmdline.Random, Log: c.Log}.Open(ctx, u, false)
	if err != nil {
		return bucket{}, "", err
	}
	return bucket{store.(*s3.Store)}, key, nil
}

// urlOf returns the argument that names an object of the bucket.
func (b bucket) urlOf(key string) string {
	url := objectScheme + b.Bucket + "/" + key
	if query := b.URL().RawQuery; query != "" || strings.Contains(key, "?") {
		url += "?" + query
	}
	return url
}
