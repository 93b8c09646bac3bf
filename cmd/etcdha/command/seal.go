package command

import (
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/keys"
	"github.com/etcdha/etcdha/storage/seal"
)

const categoryKeys = "keys" // a topic of the help

// sealOptions are how a new backup is compressed, encrypted and signed.
type sealOptions struct {
	recipients     cli.StringSlice
	recipientFiles cli.StringSlice
	signKey        string
	compression    string
	level          int
}

func (o *sealOptions) flags() []cli.Flag {
	return append(o.keyFlags(),
		&cli.StringFlag{Name: "compress", Destination: &o.compression, Value: string(seal.Zstd), Usage: "zstd or none", EnvVars: []string{"ETCDHA_COMPRESS"}},
		&cli.IntFlag{Name: "compress-level", Destination: &o.level, Value: 1, Usage: "zstd's `LEVEL`, 1 to 22; higher levels are slower and save little space", EnvVars: []string{"ETCDHA_COMPRESS_LEVEL"}},
	)
}

// keyFlags are the flags without those of the compression.
func (o *sealOptions) keyFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "encrypt-to", Destination: &o.recipients, Action: cmdline.NoneEmpty("encrypt-to"), Usage: "`RECIPIENT` that can decrypt the backup: age1..., ssh-ed25519 ... or ssh-rsa ...; may be repeated", EnvVars: []string{"ETCDHA_ENCRYPT_TO"}, Category: categoryKeys},
		&cli.StringSliceFlag{Name: "recipients-file", Destination: &o.recipientFiles, Action: cmdline.NoneEmpty("recipients-file"), Usage: "`FILE` with one recipient on each line; may be repeated", EnvVars: []string{"ETCDHA_RECIPIENTS_FILE"}, Category: categoryKeys},
		&cli.StringFlag{Name: "sign-key", Destination: &o.signKey, Action: cmdline.NotEmpty("sign-key"), Usage: "`FILE` with an Ed25519 private key (PEM) that signs the manifest", EnvVars: []string{"ETCDHA_SIGN_KEY"}, Category: categoryKeys},
	}
}

// checkPlain refuses encryption and signatures on the command line, which a FILE does not support. Variables are
// for stores: protects reports whether there are any.
func (o *sealOptions) checkPlain(c *cmdline.Call) (protects bool, err error) {
	for _, flag := range []string{"encrypt-to", "recipients-file", "sign-key"} {
		if c.IsTyped(flag) {
			return false, fail.WithHint(fail.Usagef("--%s: a FILE is neither encrypted nor signed", flag), "--store keeps a backup that is")
		}
	}
	return len(o.recipients.Value())+len(o.recipientFiles.Value()) > 0 || o.signKey != "", nil
}

// apply reads the keys, and sets how a backup is sealed.
func (o *sealOptions) apply(s *snapshot.SaveOptions) error {
	var err error
	s.Seal.Recipients, err = keys.Recipients(keys.Option{Name: "--encrypt-to", Values: o.recipients.Value()}, keys.Option{Name: "--recipients-file", Values: o.recipientFiles.Value()})
	if err != nil {
		return err
	}
	if o.signKey != "" {
		if s.SignKey, err = snapshot.ReadSignKey(o.signKey); err != nil {
			return err
		}
	}
	return o.compress(s)
}

// compress sets only how a backup is compressed.
func (o *sealOptions) compress(s *snapshot.SaveOptions) error {
	s.Seal.Compression, s.Seal.Level = seal.Compression(o.compression), o.level
	return fail.As(fail.ErrUsage, s.Seal.Check())
}
