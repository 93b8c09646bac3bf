// Backup shows how a program uses etcdha. It uses every name of docs/go.md.
//
//	backup [FLAGS] save
//	backup [FLAGS] list
//	backup [FLAGS] rehearse ID ETCD-PROGRAM
//	backup [FLAGS] restore ID DATA-DIR
//	backup [FLAGS] members
//	backup [FLAGS] add NAME PEER-URL
//	backup [FLAGS] remove NAME
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

var (
	endpoints = flag.String("endpoints", "http://localhost:2379", "client URLs of etcd, separated by commas")
	caCert    = flag.String("cacert", "", "file with etcd's CA certificates")
	cert      = flag.String("cert", "", "file with the client certificate")
	key       = flag.String("key", "", "file with the client key")
	user      = flag.String("user", "", "user of etcd; the password is in $ETCD_PASSWORD")

	storeURL     = flag.String("store", "backups", "directory, or URL of a bucket")
	recipient    = flag.String("recipient", "", "public key that encrypts a backup")
	identityFile = flag.String("identity", "", "file with the private key that decrypts a backup")
	allowsPlain  = flag.Bool("plain", false, "allow an unencrypted backup in a bucket")
	keepRevision = flag.Bool("keep-revision", false, "do not raise the revision in a restore")
)

func main() {
	flag.Parse()
	err := run(context.Background(), flag.Args())
	if err == nil {
		return
	}

	fmt.Fprintf(os.Stderr, "%s: %v\n", kindOf(err), err)
	if hint := snapshot.Hint(err); hint != "" {
		fmt.Fprintln(os.Stderr, "hint:", hint)
	}
	os.Exit(1) //nolint:forbidigo // this is main
}

func run(ctx context.Context, args []string) error {
	is := func(command string, operands int) bool { return len(args) == 1+operands && args[0] == command }

	switch {
	case is("save", 0):
		return save(ctx)
	case is("list", 0):
		return list(ctx)
	case is("rehearse", 2):
		return rehearse(ctx, args[1], args[2])
	case is("restore", 2):
		return restoreTo(ctx, args[1], args[2])
	case is("members", 0):
		return showMembers(ctx)
	case is("add", 2):
		const promote = true // wait until the new etcd has started and caught up, and make it a voter
		return change(ctx, membership.Add(args[1], []string{args[2]}, promote))
	case is("remove", 1):
		return change(ctx, membership.Remove(args[1]))
	}
	return fmt.Errorf("unknown command %q", strings.Join(args, " "))
}

// etcdConfig returns the connection to etcd that the flags describe.
func etcdConfig() snapshot.EtcdConfig {
	return snapshot.EtcdConfig{
		Endpoints:      strings.Split(*endpoints, ","),
		CommandTimeout: 30 * time.Second,
		CACert:         *caCert,
		Cert:           *cert,
		Key:            *key,
		User:           *user,
		Password:       os.Getenv("ETCD_PASSWORD"),
	}
}

// kindOf names the kind of an error.
func kindOf(err error) string {
	switch {
	case errors.Is(err, seal.ErrNoIdentity):
		return "no key"
	case errors.Is(err, snapshot.ErrUsage):
		return "usage"
	case errors.Is(err, snapshot.ErrVerification):
		return "damaged"
	case errors.Is(err, snapshot.ErrUnsafe):
		return "refused"
	case errors.Is(err, storage.ErrUnavailable):
		return "store unavailable"
	case errors.Is(err, snapshot.ErrStalled):
		return "stalled"
	case errors.Is(err, jobs.ErrFindings):
		return "findings"
	}
	return "failed"
}
