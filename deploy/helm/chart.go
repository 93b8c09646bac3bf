// Package helm embeds the Helm chart in the binary, so that commands can render the chart without Helm.
package helm

import "embed"

// Chart contains the values and the templates of the chart, in the directory "etcdha".
//
//go:embed etcdha/values.yaml all:etcdha/templates
var Chart embed.FS
