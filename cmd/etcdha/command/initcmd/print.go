package initcmd

import (
	"encoding/json"
	"io"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/s3"
)

// printValues prints the values for the Helm chart: the configuration, and the files to mount.
func (s *setup) printValues(f *config.File) error {
	kept, err := keptFilesValue(f)
	if err != nil {
		return err
	}
	content, err := textfile.Read(s.config)
	if err != nil {
		return err
	}

	values := "config: |\n"
	for line := range strings.Lines(string(textfile.Decode(content))) {
		values += "  " + strings.TrimSuffix(line, "\n") + "\n"
	}
	// A configuration that was edited by hand may have passwords in it.
	if _, err := io.WriteString(s.Private(console.DataWriter(s.Stdout)), values+kept); err != nil {
		return err
	}

	secrets := filepath.Join(filepath.Dir(s.config), secretsDir)
	console.Printf(s.out, "\nThe chart reads the keys from a Secret:\n  %s\n",
		advice.Command("kubectl -n kube-system create secret generic etcdha --from-file="+text.Quote(secrets)))
	console.PrintNext(s.out, "helm install etcdha deploy/helm/etcdha -n kube-system --set image.repository=IMAGE --values FILE")
	return nil
}

// statement is a part of an IAM policy.
type statement struct {
	Effect    string
	Action    []string
	Resource  string
	Condition map[string]map[string]string `json:",omitempty"`
}

// printPolicy prints an IAM policy for the daemon. It covers the store in --store or, without that flag, the configured stores.
func (s *setup) printPolicy(hasConfig bool) error {
	url, err := s.storeURL()
	urls := []string{url}
	if len(s.store.URLs.Value()) == 0 && hasConfig {
		urls, err = configuredStores(s.config)
	}
	if err != nil {
		return err
	}

	var statements []statement
	for _, url := range urls {
		if kind, u, _ := kinds.Find(url); kind.Scheme == s3.Kind.Scheme {
			settings, err := s3.Parse(u)
			if err != nil {
				return err
			}
			statements = append(statements, permissionsFor(settings)...)
			if settings.LockMode != "" && !isAmazon(settings) {
				console.Printf(s.out, "If %s is on MinIO, this policy does not limit the Object Lock retention period.\n"+
					"Anyone who has this policy could then lock the objects that they upload for years.\n", settings.Bucket)
			}
		}
	}
	if len(statements) == 0 {
		return fail.WithHint(fail.Usagef("an IAM policy applies only to S3 stores"),
			"docs/permissions.md lists the permissions for other stores")
	}

	encoder := json.NewEncoder(console.DataWriter(s.Stdout))
	encoder.SetIndent("", "  ")
	return encoder.Encode(struct {
		Version   string
		Statement []statement
	}{"2012-10-17", statements})
}

func configuredStores(name string) (urls []string, _ error) {
	f, err := option.ReadConfig(name)
	if err != nil {
		return nil, err
	}

	for _, store := range f.Stores {
		urls = append(urls, store.URL)
	}
	return urls, nil
}

const remainingDays = "s3:object-lock-remaining-retention-days"

// permissionsFor returns the IAM statements that allow writing, reading and pruning backups in a store.
// They combine the permissions that docs/permissions.md lists for these tasks.
func permissionsFor(s s3.Settings) []statement {
	allow := func(resource string, actions ...string) statement {
		return statement{Effect: "Allow", Action: actions, Resource: resource}
	}

	arn := "arn:" + partition(s)
	bucket := arn + ":s3:::" + s.Bucket
	keys := path.Join(s.Prefix, "*")
	all := []statement{
		// Allow ListBucket on the whole bucket, without restricting it to a prefix. Otherwise, S3 would not answer a
		// request for a missing object with 404.
		allow(bucket,
			"s3:ListBucket", "s3:ListBucketVersions", "s3:GetBucketObjectLockConfiguration", "s3:ListBucketMultipartUploads"),
		allow(bucket+"/"+keys,
			"s3:GetObject", "s3:GetObjectVersion", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload",
			"s3:ListMultipartUploadParts", "s3:GetObjectRetention", "s3:GetObjectLegalHold"),
	}

	if s.LockMode != "" {
		days := strconv.Itoa(int(s.LockFor/duration.Day) + 1)
		lock := allow(bucket+"/"+keys, "s3:PutObjectRetention")
		lock.Condition = map[string]map[string]string{"NumericLessThanEquals": {remainingDays: days}}
		all = append(all, lock)

		// MinIO does not set the condition key remainingDays for uploads, so the statement above would not allow any
		// upload. Add a statement for requests without that key.
		if !isAmazon(s) {
			lock.Condition = map[string]map[string]string{"Null": {remainingDays: "true"}}
			all = append(all, lock)
		}
	}

	if s.SSEKMSKeyID != "" {
		key := allow(s.SSEKMSKeyID, "kms:GenerateDataKey", "kms:Decrypt")
		if _, alias, isAlias := strings.Cut(s.SSEKMSKeyID, "alias/"); isAlias {
			key.Resource = "*"
			key.Condition = map[string]map[string]string{"ForAnyValue:StringEquals": {"kms:ResourceAliases": "alias/" + alias}}
		} else if !strings.HasPrefix(s.SSEKMSKeyID, "arn:") {
			key.Resource = arn + ":kms:*:*:key/" + s.SSEKMSKeyID
		}
		all = append(all, key)
	}
	return all
}
