package option

import (
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/keys"
	"github.com/etcdha/etcdha/storage/seal"
)

// CategoryKeys is the help topic that lists the flags for encryption and signing keys.
const CategoryKeys = "keys"

// Seal has the flags for how a new backup is compressed, encrypted and signed.
type Seal struct {
	Recipients     cli.StringSlice
	RecipientFiles cli.StringSlice
	SignKey        string
	compression    string
	level          int
}

// Flags returns the flags for compression, encryption and signatures.
func (o *Seal) Flags() []cli.Flag {
	return append(o.KeyFlags(),
		&cli.StringFlag{
			Name:        "compress",
			Destination: &o.compression,
			Value:       string(seal.Zstd),
			Usage:       "`METHOD` of compression: zstd or none",
			EnvVars:     []string{"ETCDHA_COMPRESS"},
		},
		&cli.IntFlag{Name: "compress-level", Destination: &o.level, Value: 1,
			Usage: "zstd compression `LEVEL`, 1 to 22; higher levels are slower and save little space", EnvVars: []string{"ETCDHA_COMPRESS_LEVEL"}},
	)
}

// KeyFlags returns the flags for encryption and signatures.
func (o *Seal) KeyFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name:        "encrypt-to",
			Destination: &o.Recipients,
			Action:      cmdline.NoneEmpty("encrypt-to"),
			Usage:       "`RECIPIENT` that can decrypt the backup: age1..., ssh-ed25519 ... or ssh-rsa ...; may be repeated",
			EnvVars:     []string{"ETCDHA_ENCRYPT_TO"},
			Category:    CategoryKeys,
		},
		&cli.StringSliceFlag{
			Name:        "recipients-file",
			Destination: &o.RecipientFiles,
			Action:      cmdline.NoneEmpty("recipients-file"),
			Usage:       "`FILE` with one recipient on each line; may be repeated",
			EnvVars:     []string{"ETCDHA_RECIPIENTS_FILE"},
			Category:    CategoryKeys,
		},
		&cli.StringFlag{
			Name:        "sign-key",
			Destination: &o.SignKey,
			Action:      cmdline.NotEmpty("sign-key"),
			Usage:       "`FILE` with an Ed25519 private key (PEM) that signs the manifest",
			EnvVars:     []string{"ETCDHA_SIGN_KEY"},
			Category:    CategoryKeys,
		},
		markerOf(options{seal: o}),
	}
}

// CheckPlain refuses encryption and signing flags on the command line, because a plain snapshot file supports neither. The first
// result reports whether encryption or signing keys are set elsewhere, for example in the environment.
func (o *Seal) CheckPlain(c *cmdline.Call) (protects bool, err error) {
	for _, flag := range []string{"encrypt-to", "recipients-file", "sign-key"} {
		if c.IsTyped(flag) {
			return false, fail.WithHint(fail.Usagef("--%s: a snapshot saved to a FILE cannot be encrypted or signed", flag),
				"use --store for an encrypted or signed backup")
		}
	}
	return o.Encrypts() || o.SignKey != "", nil
}

// Encrypts reports whether there are recipients.
func (o *Seal) Encrypts() bool { return len(o.Recipients.Value())+len(o.RecipientFiles.Value()) > 0 }

// Apply reads the recipients and the signing key, and sets the options for compression, encryption and signing in s.
func (o *Seal) Apply(s *snapshot.SaveOptions) error {
	err := checkKnown("encrypt-to", o.Recipients.Value()...)
	if err == nil {
		err = checkKnown("recipients-file", o.RecipientFiles.Value()...)
	}
	if err == nil {
		err = checkKnown("sign-key", o.SignKey)
	}
	if err != nil {
		return err
	}

	s.Seal.Recipients, err = keys.Recipients(
		keys.Option{Name: "--encrypt-to", Values: o.Recipients.Value()},
		keys.Option{Name: "--recipients-file", Values: o.RecipientFiles.Value()},
	)
	if err != nil {
		return err
	}
	if o.SignKey != "" {
		s.SignKey, err = snapshot.ReadSignKey(o.SignKey)
		if err != nil {
			return err
		}
	}

	return o.Compress(s)
}

// Compress sets only how a backup is compressed.
func (o *Seal) Compress(s *snapshot.SaveOptions) error {
	s.Seal.Compression = seal.Compression(o.compression)
	s.Seal.Level = o.level
	return fail.As(fail.ErrUsage, s.Seal.Check())
}
