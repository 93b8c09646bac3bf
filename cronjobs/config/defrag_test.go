package config_test

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
)

func readJobs(defaults, own string) (*config.File, error) {
	text := "stores: {s: {url: /backups}}\ndefaults: {jobs: {" + defaults + "}}\n" +
		"clusters: [{name: c, endpoints: ['https://192.0.2.1:2379'], stores: [s], jobs: {" + own + "}}]\n"
	return config.ReadData("config.yaml", []byte(text), world)
}

func TestMinFree(t *testing.T) {
	for _, c := range []struct {
		defaults, own string
		want          float64
	}{
		{"", "defrag: {schedule: '@daily'}", 0.1},
		{"", "defrag: {schedule: '@daily', minFree: 1%}", 0.01},
		{"", "defrag: {schedule: '@daily', minFree: 12.5%}", 0.125},
		{"defrag: {minFree: 30%}", "defrag: {schedule: '@daily'}", 0.3},
		{"defrag: {schedule: '@daily', minFree: 30%}", "defrag: {minFree: 50%}", 0.5},
	} {
		file, err := readJobs(c.defaults, c.own)
		if err != nil {
			t.Fatal(err)
		}

		if got := file.Clusters[0].MinFree(); got != c.want {
			t.Errorf("defaults %q, own %q: got %v, want %v", c.defaults, c.own, got, c.want)
		}
	}
}

func TestInvalidMinFree(t *testing.T) {
	const want = "clusters.c.jobs.defrag.minFree: invalid percentage"
	for _, value := range []string{"0", "0%", "0.5%", "-5%", "100%", "10", "NaN%", "half"} {
		_, err := readJobs("", "defrag: {schedule: '@daily', minFree: "+value+"}")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", value, err, want)
		}
	}
}

func TestOnlyDefragHasMinFree(t *testing.T) {
	const want = "snapshot.minFree: unknown key; this key belongs to the defrag job"
	_, err := readJobs("", "snapshot: {schedule: '@daily', minFree: 30%}")
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
