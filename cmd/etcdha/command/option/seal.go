package option

import (
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/keys"
	"github.com/etcdha/etcdha/storage/seal"
)

// CategoryKeys is the help topic that lists the flags for encryption and signing keys.
const CategoryKeys = "keys"

const encryptToVariable = "ETCDHA_ENCRYPT_TO"

// Seal has the flags for how a new backup is compressed, encrypted and signed.
type Seal struct {
	Recipients     cli.StringSlice
	RecipientFiles cli.StringSlice
	SignKey        string
	compression    string
	level          int

	// isNoneTyped is true if the command line has --encrypt-to none. The variable with that value does not turn off the keys of
	// flags or of the configuration, because it may have been exported for another store.
	isNoneTyped bool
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
			Action:      o.checkRecipients,
			Usage: "`RECIPIENT` that can decrypt the backup: age1..., ssh-ed25519 ... or ssh-rsa ...; may be repeated. " +
				"none stores every Secret in plain text",
			EnvVars:  []string{encryptToVariable},
			Category: CategoryKeys,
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

// checkRecipients is the action of --encrypt-to. It refuses none beside a public key on the command line.
func (o *Seal) checkRecipients(c *cli.Context, values []string) error {
	o.isNoneTyped = slices.Contains(cmdline.Given(c, "encrypt-to"), seal.NoRecipients)
	if !o.isNoneTyped {
		return cmdline.RefuseEmpty("encrypt-to", values...)
	}

	if len(o.PublicKeys())+len(cmdline.Given(c, "recipients-file")) > 0 {
		return fail.WithHint(fail.Usagef("--encrypt-to none turns off encryption, but the command line also has public keys"),
			"remove --encrypt-to none, or remove the keys")
	}
	o.RecipientFiles = cli.StringSlice{} // a flag takes precedence over a variable
	return nil
}

// CheckFile refuses encryption and signing flags on the command line, because a plain snapshot file supports neither. The first
// result reports whether encryption or signing keys are set elsewhere, for example in the environment.
func (o *Seal) CheckFile(c *cmdline.Call) (protects bool, err error) {
	for _, flag := range []string{"encrypt-to", "recipients-file", "sign-key"} {
		if isNone := flag == "encrypt-to" && o.isNoneTyped; c.IsTyped(flag) && !isNone {
			return false, fail.WithHint(fail.Usagef("--%s: a snapshot saved to a FILE cannot be encrypted or signed", flag),
				"use --store for an encrypted or signed backup")
		}
	}
	return o.Encrypts() || o.SignKey != "", nil
}

// Encrypts reports whether there are recipients.
func (o *Seal) Encrypts() bool { return len(o.PublicKeys())+len(o.RecipientFiles.Value()) > 0 }

// PublicKeys returns the values of --encrypt-to other than none.
func (o *Seal) PublicKeys() []string {
	return filter(o.Recipients.Value(), func(value string) bool { return value != seal.NoRecipients })
}

// AllowsPlain reports whether the user has chosen unencrypted backups.
func (o *Seal) AllowsPlain() bool { return !o.Encrypts() && len(o.Recipients.Value()) > 0 }

// IsChosen reports whether the user has decided about encryption, either with recipients or against them.
func (o *Seal) IsChosen() bool { return o.Encrypts() || o.AllowsPlain() }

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

	s.Seal.AllowsPlain = o.AllowsPlain()
	s.Seal.Recipients, err = keys.Recipients(
		keys.Option{Name: "--encrypt-to", Values: o.PublicKeys()},
		keys.Option{Name: "--recipients-file", Values: o.RecipientFiles.Value()},
	)
	if err != nil {
		return err
	}
	if o.SignKey != "" {
		s.SignKey, err = snapshot.ReadSignKey(o.SignKey)
		if err != nil {
			return fail.WithHint(err, "copy the signing key from another node, or pass --sign-key FILE\n"+
				"for a snapshot without a signature, run: %s", saveToFile)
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
