package main

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

// The bill is for a month of three daemons.
const (
	day           = 24 * time.Hour
	daysOfAMonth  = 30
	daemons       = 3
	backupSize    = 100 << 20 // stored bytes
	changesPerDay = 512 << 20 // stored bytes
	partsOfBackup = backupSize/(8<<20) + 1
	gibibyte      = 1 << 30
)

// Prices are those of S3 Standard in us-east-1, in dollars.
const (
	writePrice    = 5.0 / 1e6 // PUT, POST and LIST
	readPrice     = 0.4 / 1e6 // GET and HEAD
	downloadPrice = 0.09 / gibibyte
	storagePrice  = 0.023 / gibibyte // a month
)

// item is a line of a bill.
type item struct {
	name          string
	writes, reads float64 // requests
	backups       float64 // number of downloaded backups
	changes, rest float64 // downloaded bytes
}

// bill adds up the requests of a month.
type bill struct {
	items []*item
}

func (b *bill) item(name string) *item {
	if i := slices.IndexFunc(b.items, func(it *item) bool { return it.name == name }); i >= 0 {
		return b.items[i]
	}
	b.items = append(b.items, &item{name: name})
	return b.item(name)
}

// add adds requests that are repeated the given number of times a month.
func (b *bill) add(name string, requests []*request, times float64) {
	it := b.item(name)
	for _, r := range requests {
		isData, body := strings.Contains(r.key, "/db.zst") && !r.isList, times*float64(r.body.Load())
		switch {
		case r.method == http.MethodPut && isData:
			it.writes += times * (partsOfBackup + 2)
		case r.method == http.MethodPut, r.method == http.MethodPost, r.isList:
			it.writes += times
		case r.method != http.MethodDelete: // DELETE is free
			it.reads += times
		}
		it.rest += times * float64(r.header.Load())
		switch {
		case isData && r.method == http.MethodGet && !r.isPart:
			it.backups += times
		case r.isOfLog() && !r.isList:
			it.changes += body
		default:
			it.rest += body
		}
	}
}

func (b *bill) print(w io.Writer, storedBytes float64) {
	fmt.Fprint(w, "| | PUT, LIST | GET, HEAD | backups read | changes read | listings, records | requests | downloads |\n")
	fmt.Fprint(w, "|---|---|---|---|---|---|---|---|\n")
	sum := item{name: "together"}
	for _, it := range b.items {
		it.print(w)
		sum = item{sum.name, sum.writes + it.writes, sum.reads + it.reads, sum.backups + it.backups, sum.changes + it.changes, sum.rest + it.rest}
	}
	sum.print(w)
	inside := sum.forRequests() + storedBytes*storagePrice
	fmt.Fprintf(w, "\nStored: %.0f GiB for $%.2f. In the region: $%.2f; outside AWS: $%.2f.\n",
		storedBytes/gibibyte, storedBytes*storagePrice, inside, inside+sum.forDownloads())
}

func (it *item) forRequests() float64 { return it.writes*writePrice + it.reads*readPrice }

func (it *item) forDownloads() float64 {
	return (it.backups*backupSize + it.changes + it.rest) * downloadPrice
}

func (it *item) print(w io.Writer) {
	fmt.Fprintf(w, "| %s | %.0f | %.0f | %.0f | %.1f GiB | %.2f GiB | $%.2f | $%.2f |\n",
		it.name, it.writes, it.reads, it.backups, it.changes/gibibyte, it.rest/gibibyte, it.forRequests(), it.forDownloads())
}
