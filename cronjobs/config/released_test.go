package config_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/testing/golden"
)

// Old configurations keep their meaning. The smallest one shows the defaults.
func TestReleasedConfiguration(t *testing.T) {
	for name, want := range map[string]string{
		"released.yaml":          "released-settings.txt",
		"released-later.yaml":    "released-later-settings.txt",
		"released-smallest.yaml": "released-defaults.txt",
		"released-third.yaml":    "released-third-settings.txt",
		"released-fourth.yaml":   "released-fourth-settings.txt",

		"released-store-keep.yaml": "released-store-keep-settings.txt",
		"released-min-free.yaml":   "released-min-free-settings.txt",

		// An earlier init wrote these files.
		"released-init-bucket.yaml":    "released-init-bucket-settings.txt",
		"released-init-directory.yaml": "released-init-directory-settings.txt",
	} {
		file := read(t, "testdata/"+name, world)
		golden.Check(t, "testdata/"+want, settings("", reflect.ValueOf(*file)))
	}
}

// settings returns a line for each value below v.
func settings(path string, v reflect.Value) (lines []string) {
	switch value := v.Interface().(type) {
	case config.Secret:
		return []string{path + " = " + value.Reveal()}
	case schedule.Schedule:
		next := value.Next(time.Date(2026, 8, 1, 6, 30, 0, 0, time.UTC))
		return []string{path + " is next at " + next.UTC().Format(time.RFC3339)}
	case *time.Location:
		return []string{path + " = " + value.String()}
	}
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && field.Name != "Line" {
				lines = append(lines, settings(strings.TrimPrefix(path+"."+field.Name, "."), value)...)
			}
		}
	case reflect.Slice:
		lines = append(lines, fmt.Sprintf("%s are %d", path, v.Len()))
		for i := range v.Len() {
			lines = append(lines, settings(fmt.Sprintf("%s[%d]", path, i), v.Index(i))...)
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			lines = append(lines, settings(fmt.Sprintf("%s[%s]", path, key), value)...)
		}
	default:
		lines = append(lines, fmt.Sprintf("%s = %v", path, v))
	}
	return lines
}
