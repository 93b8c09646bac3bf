package server

import (
	"fmt"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/textfile"
)

// Check validates the files named in the server section of the configuration, in the same way as [Listen]. Each error
// names the configuration file path, the line of the section, and the key.
func Check(path string, c config.Server) (found config.Errors) {
	report := func(key string, err error, fix string) {
		if err != nil {
			found = append(found, &config.Error{File: path, Line: c.Line, What: fmt.Sprintf("server.%s: %v", key, err), Fix: fix})
		}
	}

	if c.CertFile != "" {
		_, certErr := textfile.Read(c.CertFile)
		_, keyErr := textfile.Read(c.KeyFile)
		report("certFile", certErr, "put a certificate in that file, or remove certFile and keyFile to use a new self-signed one")
		report("keyFile", keyErr, "put the certificate's key in that file, and make it readable by the daemon's user")
		if certErr == nil && keyErr == nil {
			report("certFile", checkFiles(parsePair, c.CertFile, c.KeyFile),
				"both files must be PEM, and the key must match the certificate")
		}
	}

	if c.ClientCAFile != "" {
		report("clientCAFile", checkFiles(parsePool, c.ClientCAFile), "put the client CA certificates in that file, in PEM format")
	}
	if c.TokenFile != "" {
		report("tokenFile", checkFiles(parseToken, c.TokenFile), "put a token in the first line of the file")
	}
	return found
}

// checkFiles returns an error if the files cannot be read or parsed.
func checkFiles[T any](parse func([][]byte) (T, error), paths ...string) error {
	data, err := readAll(paths)
	if err == nil {
		_, err = parse(data)
	}
	return err
}
