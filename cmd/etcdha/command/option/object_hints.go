package option

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/storage"
)

const (
	// maxListed is the number of objects that are listed to suggest alternatives. Listing them takes ten S3 requests.
	maxListed = 10_000

	// maxShown is the maximum number of objects that a hint lists.
	maxShown = 10
)

// explainMissing returns the error for a key that names no object. The hint lists nearby objects, because the host may
// have no other S3 client.
func (b bucket) explainMissing(ctx context.Context, key string) error {
	dir := key
	if key != "" && !strings.HasSuffix(key, "/") {
		dir += "/"
	}

	problem := fail.Usagef("%s is a prefix, not an object", b.urlOf(key))
	objects, err := b.listSome(ctx, dir)
	if len(objects) == 0 && dir != key {
		problem = fail.Usagef("no object %s", b.urlOf(key))
		dir, _ = path.Split(key)
		objects, err = b.listSome(ctx, dir)
	}

	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil: // the listing may show the real cause, such as a wrong endpoint
		hint := advice.Hintf("give the whole key of a snapshot; the bucket cannot be listed: %v", err)
		return fail.WithHint(problem, "%s", advice.Lines(hint, fail.Hint(err)))
	}
	return fail.WithHint(problem, "%s", b.describe(dir, objects))
}

// listSome returns the first [maxListed] objects below a prefix.
func (b bucket) listSome(ctx context.Context, prefix string) (objects []storage.Object, _ error) {
	for o, err := range b.ListForeign(ctx, prefix) {
		if err != nil {
			return nil, err
		}

		objects = append(objects, o)
		if len(objects) == maxListed {
			break
		}
	}
	return objects, nil
}

// describe returns a hint that lists the newest objects that other tools have stored below dir. If etcdha has a store there, the
// hint mentions that store too.
func (b bucket) describe(dir string, objects []storage.Object) advice.Hint {
	var stores []source.Location
	var others []storage.Object
	for _, o := range objects {
		// Skip hidden directories. In .metadata, k3s keeps a file with the same name as each snapshot.
		isHidden := strings.Contains("/"+strings.TrimPrefix(o.Key, dir), "/.")

		// Treat an object as part of an etcdha backup only if its key contains a backup ID. The directory name alone is not
		// enough, because another tool's directory that is named after a date can look like one of etcdha's.
		if l, _ := source.Locate(o.Key); l.ID != "" {
			stores = append(stores, l)
		} else if !isHidden && o.Size > 0 {
			others = append(others, o)
		}
	}

	var lines []advice.Hint
	if len(stores) > 0 {
		lines = append(lines, b.storeHint(stores[0]))
		// Omit the other objects of etcdha's store, such as job records.
		others = slices.DeleteFunc(others, func(o storage.Object) bool {
			return strings.HasPrefix("/"+o.Key, path.Join(stores[0].Store, stores[0].Cluster)+"/")
		})
	}
	if len(others) > 0 {
		lines = append(lines, advice.Prose("name one object; the newest is first:"))
		lines = append(lines, b.newest(others)...)
	}
	if len(objects) == maxListed {
		lines = append(lines, advice.Hintf("only the first %d objects were listed, so there may be newer ones", maxListed))
	}

	if len(lines) == 0 {
		return advice.Hintf("there is no snapshot below %s: check the bucket and the key", text.Line(objectScheme+b.Bucket+"/"+dir))
	}
	return advice.Lines(lines...)
}

// newest returns a line for each of the newest objects.
func (b bucket) newest(objects []storage.Object) (lines []advice.Hint) {
	slices.Reverse(objects) // for equal times, sort by descending name
	slices.SortStableFunc(objects, func(a, b storage.Object) int { return b.Modified.Compare(a.Modified) })

	for _, o := range objects[:min(len(objects), maxShown)] {
		lines = append(lines, advice.Hintf("  %s  # %s, %s", text.Quote(b.urlOf(o.Key)), InUTC(o.Modified), console.Size(o.Size)))
	}
	return lines
}

// storeHint says how to use the backups of etcdha at a location.
func (b bucket) storeHint(l source.Location) advice.Hint {
	return advice.Hintf("etcdha's own backups are read with --store, and selected by an id or \"latest\". To list them:\n  %s",
		advice.Command("etcdha snapshot list "+storeFlags(b.URL().String(), l, DefaultName)))
}

// checkNotOurs refuses an object that is part of a backup made by etcdha. As an exception, it allows the backup's db file
// with a warning. The user may have to name that file directly if the backup's manifest is lost.
func (b bucket) checkNotOurs(c *cmdline.Call, key string) error {
	l, isOurs := source.Locate(key)
	if !isOurs || l.ID == "" {
		return nil
	}

	if stem, _, _ := strings.Cut(path.Base(key), "."); stem != "db" {
		return fail.WithHint(fail.Usagef("%s is a part of backup %s, but not its snapshot", b.urlOf(key), l.ID), "%s", b.storeHint(l))
	}
	c.Log.Warn("reading the data of backup "+l.ID+" without its manifest, signature and captured changes", "hint", b.storeHint(l))
	return nil
}
