package command

import (
	"context"
	"io"
	"io/fs"
	"testing"
	"testing/fstest"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
)

// On the host of an apiserver with external etcd, no command needs flags for the connection, and so do the remedies of the audit.
func TestAuditConnection(t *testing.T) {
	const manifest = `apiVersion: v1
kind: Pod
metadata: {name: kube-apiserver}
spec:
  containers:
  - name: kube-apiserver
    command:
    - kube-apiserver
    - --etcd-cafile=/etc/etcd/ca.crt
    - --etcd-certfile=/etc/etcd/client.crt
    - --etcd-keyfile=/etc/etcd/client.key
    - --etcd-servers=https://192.0.2.21:2379,https://192.0.2.22:2379
`
	ofAPIServer := fstest.MapFS{"etc/kubernetes/manifests/kube-apiserver.yaml": {Data: []byte(manifest)}}
	external := []string{"https://192.0.2.21:2379", "https://192.0.2.22:2379"}
	for _, c := range []struct {
		name      string
		host      fstest.MapFS
		flags     []string
		endpoints []string
		cert      string
		remedy    string
	}{
		{"the host of an apiserver", ofAPIServer, nil, external, "/etc/etcd/client.crt",
			"etcdha member defrag m2; etcdha restore rehearse latest --identity FILE; etcdha snapshot save"},
		{
			"with flags",
			ofAPIServer,
			[]string{"--endpoints=http://127.0.0.1:1", "--store=/var/b", "--cluster=prod", "--identity=key.txt"},
			[]string{"http://127.0.0.1:1"},
			"",
			"etcdha member defrag --endpoints http://127.0.0.1:1 m2; " +
				"etcdha restore rehearse --endpoints http://127.0.0.1:1 --store /var/b --cluster prod --identity key.txt latest; " +
				"etcdha snapshot save --endpoints http://127.0.0.1:1 --store /var/b --cluster prod --identity key.txt",
		},
		{"another host", fstest.MapFS{}, nil, []string{host.DefaultEndpoint}, "",
			"etcdha member defrag m2; etcdha restore rehearse latest --identity FILE; etcdha snapshot save"},
	} {
		swap[fs.FS](t, &host.Root, c.host)
		var got etcdclient.Config
		var remedy advice.Command
		o := new(option.Source)
		app := &cli.App{ErrWriter: io.Discard, Commands: []*cli.Command{
			{Name: "look", Flags: o.Flags(), Action: cmdline.Action(func(ctx context.Context, c *cmdline.Call, o *option.Source) (err error) {
				got, err = o.Etcd.Config(ctx, c)
				remedy = option.WithTypedFlags(c,
					"etcdha member defrag m2; etcdha restore rehearse latest --identity FILE; etcdha snapshot save")
				return err
			}, o)},
		}}
		app.Metadata = newApp("").Metadata // its commands
		err := runApp(t.Context(), app, append([]string{"etcdha", "look"}, c.flags...))
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		expect.Equal(t, c.name+": endpoints", got.Endpoints, c.endpoints)
		expect.Equal(t, c.name+": certificate", got.Cert, c.cert)
		expect.Equal(t, c.name+": remedy", string(remedy), c.remedy)
	}
}
