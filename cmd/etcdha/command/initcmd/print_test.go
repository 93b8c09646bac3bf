package initcmd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Printing a policy sends no request.
func TestThePolicyGrantsOnlyWhatTheStoreNeeds(t *testing.T) {
	t.Chdir(t.TempDir())
	const (
		objects = "arn:aws:s3:::bucket/etcd/*"
		locked  = "lock-mode=COMPLIANCE&lock-for=30d"
		limited = objects + " map[NumericLessThanEquals:map[" + remainingDays + ":31]]"
		kms     = "sse=aws:kms&sse-kms-key-id="
	)

	for _, c := range []struct {
		query, action string
		want          []string // resources with their conditions
	}{
		{"", "s3:DeleteObject", []string{objects}},
		{"", "s3:ListBucketVersions", []string{"arn:aws:s3:::bucket"}},
		{"", "s3:PutObjectRetention", nil},
		{"", "kms:Decrypt", nil},
		{locked, "s3:DeleteObjectVersion", nil},
		{locked, "s3:PutObjectRetention", []string{limited}},
		{locked + "&endpoint=https://minio.invalid", "s3:PutObjectRetention",
			[]string{limited, objects + " map[Null:map[" + remainingDays + ":true]]"}},
		{"region=cn-north-1", "s3:PutObject", []string{"arn:aws-cn:s3:::bucket/etcd/*"}},
		{"region=cn-north-1&endpoint=https://minio.invalid", "s3:PutObject", []string{objects}},
		{kms + "1234&region=us-gov-west-1", "kms:Decrypt", []string{"arn:aws-us-gov:kms:*:*:key/1234"}},
		{kms + "alias/etcd", "kms:Decrypt", []string{"* map[ForAnyValue:StringEquals:map[kms:ResourceAliases:alias/etcd]]"}},
	} {
		out, err := runInit(t, "--print=policy", "--store=s3://bucket/etcd?"+c.query)
		expect.NoError(t, err)

		var policy struct{ Statement []statement }
		expect.NoError(t, json.Unmarshal([]byte(out), &policy))
		var got []string
		for _, s := range policy.Statement {
			if slices.Contains(s.Action, c.action) {
				got = append(got, strings.TrimSuffix(fmt.Sprint(s.Resource, " ", s.Condition), " map[]"))
			}
		}
		expect.Equal(t, c.action+" with "+c.query, got, c.want)
	}

	_, err := runInit(t, "--print=policy", "--store=backups")
	expect.Contains(t, err, "an IAM policy applies only to S3 stores")
}
