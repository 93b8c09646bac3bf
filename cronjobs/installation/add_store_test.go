package installation

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestAddStoreKeepsTheText(t *testing.T) {
	const (
		rest  = `endpoints: ["https://m1:2379"], jobs: {snapshot: {schedule: "@hourly"}}`
		block = "stores:  # é\n  # the first\n  a:\n    url: /a\n\n"
		added = `new: {url: "/mnt/$$new"}`
	)
	cluster := func(stores string) string {
		return "clusters:\n- name: prod\n  endpoints: [\"https://m1:2379\"]\n  jobs: {snapshot: {schedule: \"@hourly\"}}\n" + stores
	}

	for name, content := range map[string]string{
		"as init writes it": block + cluster("  stores: [a]  # all\n"),
		"a list in lines":   block + cluster("  stores:\n  - 'a'  # the only one"),
		"Windows":           strings.ReplaceAll("\ufeff"+block+cluster("  stores:\n  - a\n"), "\n", "\r\n"),
		"defaults":          block + "defaults: {stores: [a]}\n" + cluster(""),
		"one line":          `{stores: {a: {url: /é}}, clusters: [{name: prod, stores: ["a"], ` + rest + `}]}`,
		"stores last":       `{clusters: [{name: prod, stores: [a], ` + rest + `}], stores: {a: {url: /a}}}`,
		"second cluster":    block + `clusters: [{name: test, stores: [a], ` + rest + `}, {name: prod, stores: [a], ` + rest + `}]`,
	} {
		t.Run(name, func(t *testing.T) {
			edited, err := AddStore(content, "prod", "new", map[string]string{"url": "/mnt/$new"})
			expect.NoError(t, err)

			f, err := config.Read(configName, config.Options{ReadConfig: func(string) ([]byte, error) { return []byte(edited), nil }})
			expect.NoError(t, err)
			for _, c := range f.Clusters {
				last := c.Stores[len(c.Stores)-1]
				expect.Equal(t, "first store of "+c.Name, c.Stores[0].Name, "a")
				expect.Equal(t, c.Name+" has the new store", last.URL == "/mnt/$new", c.Name == "prod")
			}

			inserted := strings.NewReplacer(added+"\n  ", "", added+", ", "", ", new", "", "\n  - new", "")
			if name == "Windows" {
				inserted = strings.NewReplacer(added+"\r\n  ", "", "\r\n  - new", "")
			}
			expect.Equal(t, "the other text", inserted.Replace(edited), content)
		})
	}
}
