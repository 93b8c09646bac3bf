package config_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
)

// A cluster captures into all of its stores, into some, or into none. moments alone is a rule for prune.
func TestCapture(t *testing.T) {
	const yaml = `stores: {a: {url: "s3://backups/a"}, b: {url: "s3://backups/b"}, c: {url: "s3://backups/c"}}
defaults: {capture: true, stores: [a, b], keep: {moments: 7d}, jobs: {prune: {schedule: "@daily"}}}
clusters: [{name: production, endpoints: ["https://10.0.0.11:2379"]%s}]
`
	for own, want := range map[string]string{
		"":                     "a b",
		", stores: [c]":        "c",
		", capture: [b]":       "b",
		", capture: [b, a, b]": "a b",
		", capture: false":     "",
		", capture: []":        "",
		`, capture: ""`:        "",
	} {
		file, err := config.ReadData("config.yaml", fmt.Appendf(nil, yaml, own), world)
		if err != nil {
			t.Fatalf("%q: %v", own, err)
		}
		if c := file.Clusters[0]; strings.Join(c.Capture, " ") != want || c.Keep.Moments != 7*24*time.Hour {
			t.Errorf("%q captures into %q, want %q; moments are %s", own, c.Capture, want, c.Keep.Moments)
		}
	}
}

func TestMomentsHaveADefaultThatZeroTurnsOff(t *testing.T) {
	const yaml = `stores: {a: {url: "s3://backups/a", %s}}
defaults: {keep: {last: 1, %s}, jobs: {prune: {schedule: "@daily"}}}
clusters: [{name: production, endpoints: ["https://10.0.0.11:2379"], stores: [a], %s}]
`
	for _, test := range []struct {
		store, defaults, cluster string
		want                     time.Duration
	}{
		{want: 72 * time.Hour},
		{defaults: "moments: 0", want: 0},
		{defaults: "moments: 7d", cluster: "keep: {moments: 0d}", want: 0},
		{defaults: "moments: 0", cluster: "keep: {moments: 1h}", want: time.Hour},
		{defaults: "moments: 0", store: "keep: {last: 3}", want: 72 * time.Hour},
		{defaults: "moments: 7d", store: "keep: {last: 3, moments: 0}", want: 0},
	} {
		file, err := config.ReadData("config.yaml", fmt.Appendf(nil, yaml, test.store, test.defaults, test.cluster), world)
		if err != nil {
			t.Fatalf("%+v: %v", test, err)
		}
		if got := file.Clusters[0].KeepIn("a").MomentsPeriod(); got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
