package config_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/testing/released"
)

// Files with every released key are read as they were at the release, and so is one with as few keys as possible, for the defaults.
func TestReleasedConfiguration(t *testing.T) {
	for name, want := range map[string]string{
		"released.yaml":          "released-settings.txt",
		"released-later.yaml":    "released-later-settings.txt",
		"released-smallest.yaml": "released-defaults.txt",
		"released-third.yaml":    "released-third-settings.txt",
		"released-fourth.yaml":   "released-fourth-settings.txt",

		"released-store-keep.yaml": "released-store-keep-settings.txt",
		"released-min-free.yaml":   "released-min-free-settings.txt",

		// The init of commit b5209023 wrote these files.
		"released-init-bucket.yaml":    "released-init-bucket-settings.txt",
		"released-init-directory.yaml": "released-init-directory-settings.txt",

		"released-init-970e4329-bucket.yaml":    "released-init-970e4329-bucket-settings.txt",
		"released-init-970e4329-directory.yaml": "released-init-970e4329-directory-settings.txt",
		"released-init-7ea32ac5-bucket.yaml":    "released-init-7ea32ac5-bucket-settings.txt",
		"released-init-7ea32ac5-directory.yaml": "released-init-7ea32ac5-directory-settings.txt",
		"released-init-fd3e7400-bucket.yaml":    "released-init-fd3e7400-bucket-settings.txt",
		"released-init-fd3e7400-directory.yaml": "released-init-fd3e7400-directory-settings.txt",
		"released-init-17d524a1-bucket.yaml":    "released-init-17d524a1-bucket-settings.txt",
		"released-init-17d524a1-directory.yaml": "released-init-17d524a1-directory-settings.txt",
	} {
		file := read(t, "testdata/"+name, world)
		released.Check(t, "testdata/"+want, settings("", reflect.ValueOf(*file)))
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
		slices.Sort(lines)
	default:
		lines = append(lines, fmt.Sprintf("%s = %v", path, v))
	}
	return lines
}
