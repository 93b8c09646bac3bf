// Command versitygw is the S3 server that tests run: versitygw with objects as files. Its own main
// package takes four times as long to build, for other backends and a test suite that nothing here needs.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/versity/versitygw/backend/meta"
	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/embedgw"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "versitygw:", err)
		os.Exit(1) //nolint:forbidigo // it is a main package
	}
}

// run serves the directory that is named on the command line until the process is killed.
func run() error {
	// The limits are the defaults of versitygw's own command line.
	config := embedgw.Config{
		RootUserAccess: os.Getenv("ROOT_ACCESS_KEY"),
		RootUserSecret: os.Getenv("ROOT_SECRET_KEY"),
		MaxConnections: 250_000, MaxRequests: 100_000, MultipartMaxParts: 10_000,
		IAMCacheTTL: 120, IAMCachePrune: 3600,
		HealthPath: "/health", KeepAlive: true, Quiet: true,
		DisableStrictBucketNames: true, // old buckets have other names
	}
	options := posix.PosixOpts{Concurrency: 5000}
	options.SetNewDirPerm(0o755)
	options.SetNewFilePerm(0o644)

	port := flag.String("port", "", "`HOST:PORT` to listen at")
	flag.StringVar(&config.CertFile, "cert", "", "`FILE` with the certificate")
	flag.StringVar(&config.KeyFile, "key", "", "`FILE` with its private key")
	flag.StringVar(&config.IAMDir, "iam-dir", "", "`DIR` with the accounts besides the root user")
	flag.StringVar(&config.AccessLog, "access-log", "", "`FILE` for a line about each request")
	flag.StringVar(&options.VersioningDir, "versioning-dir", "",
		"`DIR` for older versions of objects; without it there are none, and no Object Lock")
	flag.Parse()
	if *port == "" || flag.NArg() != 1 {
		return errors.New("usage: versitygw -port HOST:PORT [FLAGS] DIR")
	}
	config.Ports = []string{*port}

	root := flag.Arg(0)
	if err := (meta.XattrMeta{}).Test(root); err != nil {
		return fmt.Errorf("extended attributes in %s: %w", root, err)
	}
	backend, err := posix.New(root, meta.XattrMeta{}, options)
	if err != nil {
		return err
	}
	return embedgw.RunVersityGW(context.Background(), backend, &config)
}
