package initcmd

import (
	"net/url"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/storage/s3"
)

// partitions maps a region prefix to its AWS partition. The SDK does not export its own table.
var partitions = map[string]string{"us-gov-": "aws-us-gov", "cn-": "aws-cn", "eusc-": "aws-eusc"}

var amazonDomains = []string{".amazonaws.com", ".amazonaws.com.cn", ".amazonaws.eu", ".api.aws"}

// isAmazon reports whether the store is on Amazon's own servers.
func isAmazon(s s3.Settings) bool {
	u, err := url.Parse(strings.ToLower(s.Endpoint))
	if err != nil || s.Endpoint == "" {
		return true
	}
	return slices.ContainsFunc(amazonDomains, func(domain string) bool { return strings.HasSuffix(u.Hostname(), domain) })
}

// partition returns the AWS partition for the store's ARNs. S3 servers other than Amazon's use "aws" in every region.
func partition(s s3.Settings) string {
	for region, name := range partitions {
		inRegion := strings.HasPrefix(s.Region, region) || strings.Contains(s.Endpoint, "."+region)
		if inRegion && isAmazon(s) {
			return name
		}
	}
	return "aws"
}
