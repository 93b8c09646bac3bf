package command

import (
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/storage/kinds"
)

// helpTopics returns the pages of "etcdha help TOPIC". Each is a command without an action that describes a group of
// shared flags.
func helpTopics() []*cli.Command {
	topics := []*cli.Command{
		{
			Name:  option.CategoryConnection,
			Usage: "how to reach etcd: --endpoints, --cacert, --cert, --key, --user and others",
			UsageText: `etcdha member status
etcdha member status --endpoints=https://10.0.0.1:2379,https://10.0.0.2:2379 \
  --cacert=ca.crt --cert=client.crt --key=client.key`,
			Description: `On a control-plane node, root needs none of these flags. etcdha uses the settings of the
local apiserver, or else connects to the local etcd.

Each flag can be set through two environment variables, such as ETCDHA_CACERT and etcdctl's
ETCDCTL_CACERT for --cacert.`,
			Flags: option.WithoutSettings(new(option.Connection).Flags()),
		},
		{
			Name:  option.CategoryKeys,
			Usage: "encrypted and signed backups: --identity, --verify-key and others",
			UsageText: `age-keygen -o key.txt
etcdha snapshot save --store /var/backups/etcd --encrypt-to age1...
etcdha snapshot verify latest --store /var/backups/etcd --identity key.txt`,
			Description: `A snapshot contains every Secret in the cluster. Commands that store backups take
--encrypt-to (the public key that age-keygen prints), --recipients-file and --sign-key.
Commands that read backups take --identity and --verify-key. The recovery key's file from
etcdha init serves as both. Keep the private key in a safe place outside the cluster.

A bucket takes unencrypted backups only with --encrypt-to none. So does a directory in which
the cluster's newest backup is encrypted.

Each flag can be set through an environment variable, such as ETCDHA_IDENTITY for
--identity.`,
			Flags: slices.Concat(option.WithoutSettings(new(option.Seal).KeyFlags()), new(option.Store).KeyFlags()),
		},
	}

	for _, kind := range kinds.All {
		topic := &cli.Command{Name: kind.Scheme, Usage: kind.Help.Summary, UsageText: kind.Help.Examples, Description: kind.Help.Text}
		for _, param := range kind.Params {
			topic.Flags = append(topic.Flags, (&option.StoreParam{Kind: &kind, Param: param}).Flag())
		}
		if len(topic.Flags) > 0 {
			topics = append(topics, topic)
		}
	}

	topics = append(topics, cmdline.LogTopic())
	for _, topic := range topics {
		topic.HelpName = "etcdha help " + topic.Name
		topic.Hidden = true
	}
	return topics
}
