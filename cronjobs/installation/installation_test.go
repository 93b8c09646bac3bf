package installation

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage/seal"
)

const twoClusters = `server: {listen: ":2391", tokenFile: bank}  # also for the bank
webhooks: [{name: alerts, url: "${HOOK}"}]
stores:
  main: {url: "s3://main?lock-mode=COMPLIANCE&lock-for=30d", accessKey: &id "007", secretKeyFile: secretKey}
  far: {url: "s3://far?ca-file=ca", accessKey: *id, secretKeyFile: secretKey}
  bank: {url: "s3://bank", accessKey: bank, secretKeyFile: bank}
defaults:
  auth: {user: root, password: bank}
  jobs: {snapshot: {schedule: "7 * * * *", pingUrl: "https://bank.invalid"}}
clusters:
- {name: bank, endpoints: ["https://bank.invalid:2379"], stores: [bank], encryption: {signKeyFile: bank}}
- name: shop
  endpoints: ["https://old.invalid:2379"]
  auth: {passwordFile: password}
  stores: [main, far]
  encryption: {recipients: [RECOVERY, SITE], recoveryRecipient: RECOVERY, signKeyFile: sign}
  rehearsal: {etcd: /opt/etcd}
  jobs: {snapshot: {pingUrl: "https://ping.invalid"}}
`

var newHost = Host{
	Config: []byte(`stores: {main: {url: "s3://main", accessKey: new, secretKeyFile: secrets/etcdha/secretKey}}
clusters: [{name: shop, endpoints: ["https://new.invalid:2379"]}]`),
	Secrets: map[string][]byte{"secrets/etcdha/secretKey": []byte("from the shell")},
	IsStore: func(url string) bool { return strings.HasPrefix(url, "s3://main") },
}

// oldHost has the files of twoClusters in the working directory.
type oldHost struct {
	recovery, site seal.Identities
	recipients     seal.Recipients
}

func newOldHost(t *testing.T) *oldHost {
	t.Chdir(t.TempDir())
	t.Setenv("HOOK", "https://chat.invalid/${x}\n") // as a Secret that was made with echo
	for _, name := range []string{"bank", "secretKey", "password", "sign", "ca"} {
		expect.NoError(t, os.WriteFile(name, []byte("kept "+name), 0o600))
	}
	h := new(oldHost)
	for _, identities := range []*seal.Identities{&h.recovery, &h.site} {
		key, err := age.GenerateX25519Identity()
		expect.NoError(t, err)
		expect.NoError(t, os.WriteFile("key", []byte(key.String()), 0o600))
		expect.NoError(t, errors.Join(identities.AddFile("key", nil), h.recipients.Add(key.Recipient().String())))
	}
	return h
}

// seal returns a backup of the shop, after some texts of twoClusters were replaced.
func (h *oldHost) seal(t *testing.T, changes ...string) (*snapshot.Manifest, error) {
	content := strings.NewReplacer(changes...).Replace(twoClusters)
	content = strings.NewReplacer("RECOVERY", h.recovery.Recipients()[0], "SITE", h.site.Recipients()[0]).Replace(content)
	expect.NoError(t, os.WriteFile(configName, []byte(content), 0o600))
	f, err := config.Read(configName, config.WithoutSecrets())
	expect.NoError(t, err)
	sealed, err := Seal(t.Context(), configName, f.Clusters[1], &h.recipients)
	return &snapshot.Manifest{Cluster: snapshot.ClusterRef{Name: "shop"}, Installation: sealed}, err
}

func (h *oldHost) restore(m *snapshot.Manifest) (*config.File, []string, error) {
	in, err := open(m, &h.recovery)
	if err != nil {
		return nil, nil, err
	}
	omitted, err := in.Fit(newHost)
	if err != nil {
		return nil, nil, err
	}
	_, f, err := in.Config()
	return f, omitted, err
}

func TestInstallationOfOneClusterIsRestoredWithShellCredentials(t *testing.T) {
	h := newOldHost(t)
	m, err := h.seal(t)
	expect.NoError(t, err)
	if _, err := open(m, &h.site); !errors.Is(err, seal.ErrNoIdentity) {
		t.Errorf("the key of a second site: %v", err)
	}
	files, err := m.OpenInstallation(&h.recovery)
	expect.NoError(t, err)
	all := fmt.Sprintf("%s", files)
	expect.Contains(t, all, "kept sign", "kept ca")
	if strings.Contains(all, "bank") || strings.Contains(all, "old.invalid") {
		t.Errorf("it has another cluster or an old host: %s", all)
	}

	f, omitted, err := h.restore(m)
	expect.NoError(t, err)
	c := f.Clusters[0]
	expect.Contains(t, fmt.Sprintln(c.Endpoints, c.User, c.Password.Reveal()), "[https://new.invalid:2379] root kept password")
	expect.Contains(t, fmt.Sprintln(c.Jobs[0].Spec, c.Jobs[0].Ping.Reveal()), "7 * * * * https://ping.invalid")
	expect.Contains(t, f.Webhooks[0].URL.Reveal(), "https://chat.invalid/${x}")
	expect.Contains(t, fmt.Sprint(c.Stores[0].URL, c.Stores[0].Secrets()), "lock-mode=COMPLIANCE", "from the shell")
	expect.Contains(t, fmt.Sprint(c.Stores[1].CAFile(), c.Stores[1].Secrets()), "secrets/etcdha/ca", "007", "kept secretKey")
	expect.Contains(t, fmt.Sprintf("%q %v", c.Rehearsal.Etcd, omitted), `"" [rehearsal.etcd: /opt/etcd]`)
}

func TestRestoredInstallationIncludesAMovedStore(t *testing.T) {
	h := newOldHost(t)
	for stores, want := range map[string]int{"[main]": 1, "[main, far]": 3} {
		m, err := h.seal(t, "s3://main", "s3://lost", "[main, far]", stores)
		expect.NoError(t, err)
		f, _, err := h.restore(m)
		expect.NoError(t, err)
		if got := f.Clusters[0].Stores; len(got) != want || got[want-1].URL != "s3://main" {
			t.Errorf("%s became %v", stores, got)
		}
	}
}

func TestEachStoreKeepsItsRetention(t *testing.T) {
	h := newOldHost(t)
	for _, test := range []struct{ bucket, last, stores, want string }{
		{bucket: "s3://main", last: "90", stores: "[far, main]", want: "far 3, main 90, "},
		{bucket: "s3://lost", last: "90", stores: "[main]", want: "main 90, "},
		{bucket: "s3://lost", last: "90", stores: "[far, main]", want: "far 3, main 90, new 90, "},
		{bucket: "s3://lost", last: "1", stores: "[far, main]", want: "far 3, main 1, new 3, "},
	} {
		m, err := h.seal(t,
			`main: {url: "s3://main`, `main: {keep: {last: `+test.last+`}, url: "`+test.bucket,
			`"s3://far?ca-file=ca", accessKey: *id, secretKeyFile: secretKey`, "/srv/far, keep: {last: 3}",
			"[main, far]", test.stores)
		expect.NoError(t, err)

		in, err := open(m, &h.recovery)
		expect.NoError(t, err)
		host := newHost
		host.IsSigned = true
		_, err = in.Fit(host)
		expect.NoError(t, err)
		_, f, err := in.Config()
		expect.NoError(t, err)

		var got strings.Builder
		for _, s := range f.Clusters[0].Stores {
			fmt.Fprintf(&got, "%s %d, ", s.Name, f.Clusters[0].KeepIn(s.Name).Last)
		}
		if got.String() != test.want {
			t.Errorf("%+v became %s", test, &got)
		}
	}
}

func TestNewStoreKeepsWhatAnyOldStoreKept(t *testing.T) {
	h := newOldHost(t)
	for _, test := range []struct {
		main, far string
		moments   time.Duration
	}{
		{"moments: 0", "daily: 1", retention.DefaultMoments},
		{"moments: 1d", "daily: 1", retention.DefaultMoments},
		{"moments: 1w", "daily: 1", 7 * 24 * time.Hour},
		{"moments: 0", "moments: 0", 0},
	} {
		m, err := h.seal(t,
			`main: {url: "s3://main`, `main: {keep: {last: 1, `+test.main+`}, url: "s3://lost`,
			`"s3://far?ca-file=ca", accessKey: *id, secretKeyFile: secretKey`, "/srv/far, keep: {last: 1, "+test.far+"}")
		expect.NoError(t, err)

		in, err := open(m, &h.recovery)
		expect.NoError(t, err)
		_, err = in.Fit(newHost)
		expect.NoError(t, err)
		_, f, err := in.Config()
		expect.NoError(t, err)

		keep := f.Clusters[0].KeepIn("new")
		expect.Equal(t, "moments of "+test.main, keep.MomentsPeriod(), test.moments)
	}
}

func TestUnsafeOrIncompleteInstallationIsNotSaved(t *testing.T) {
	h := newOldHost(t)
	for want, change := range map[string][]string{
		"<nil>":               {"recoveryRecipient: RECOVERY,", ""},
		"share a private key": {"signKeyFile: sign", "signKeyFile: bank"},
		"UNSET is not set":    {"HOOK", "UNSET"},
		"no such file":        {"File: password", "File: missing"},
	} {
		m, err := h.seal(t, change...)
		expect.Contains(t, fmt.Sprint(err), want)
		if m.Installation != nil {
			t.Errorf("%v: an installation is kept", change)
		}
	}
}

func TestAForgedInstallationGetsNoSecretOfTheHost(t *testing.T) {
	h := newOldHost(t)
	const cluster = "\nclusters: [{name: shop, jobs: {snapshot: {schedule: '0 * * * *'}}}]"
	for content, want := range map[string]string{
		"webhooks: [{name: a, urlFile: password}]" + cluster:                 "does not include that file",
		"webhooks: [{name: a, urlFile: secrets/etcdha/secretKey}]" + cluster: "does not include that file",
		"webhooks: [{name: a, url: '${HOOK}'}]" + cluster:                    "HOOK is not set",
		"webhooks: [{name: a, urlFile: ../../up}]" + cluster:                 "does not include that file",
		"clusters: &loop [*loop]":                                            "the limit for YAML",
		"clusters: 1":                                                        "no cluster shop",
	} {
		sealed, err := snapshot.SealInstallation(t.Context(), map[string][]byte{configName: []byte(content)}, &h.recipients)
		expect.NoError(t, err)
		_, _, err = h.restore(&snapshot.Manifest{Cluster: snapshot.ClusterRef{Name: "shop"}, Installation: sealed})
		expect.Contains(t, err, want)
	}
}

func TestPathsOfTheHostNeedASignature(t *testing.T) {
	h := newOldHost(t)
	m, err := h.seal(t, `"s3://far?ca-file=ca", accessKey: *id, secretKeyFile: secretKey`, "/srv/far",
		"rehearsal: {etcd: /opt/etcd}", "files: [kubeadm, /srv/key]\n  capture: [main, far]")
	expect.NoError(t, err)
	for isSigned, want := range map[bool][]string{
		true:  {"2 [main far] [kubeadm /srv/key] []"},
		false: {"1 [main] [kubeadm]", "the store /srv/far", "files: /srv/key"},
	} {
		in, err := open(m, &h.recovery)
		expect.NoError(t, err)
		host := newHost
		host.IsSigned = isSigned
		omitted, err := in.Fit(host)
		expect.NoError(t, err)
		_, f, err := in.Config()
		expect.NoError(t, err)
		expect.Contains(t, fmt.Sprint(len(f.Stores), f.Clusters[0].Capture, f.Clusters[0].WithFiles, omitted), want...)
	}
}

func TestTheNewestBackupDecidesAboutRecipients(t *testing.T) {
	h := newOldHost(t)
	m, err := h.seal(t)
	expect.NoError(t, err)
	both := h.recipients.Fingerprints()
	for want, keys := range map[string][]string{"[] <nil>": both, "[new] <nil>": {both[0], both[1], "new"}, ErrOutdated.Error(): both[:1]} {
		byHand := &snapshot.Manifest{Encryption: &snapshot.Encryption{Recipients: keys}}
		found, err := Find([]*snapshot.Backup{{Manifest: m}, {Manifest: byHand}}, &h.recovery)
		expect.Contains(t, fmt.Sprint(found.Missing, err), want)
	}
}

func TestSecretsAreNotSealedIfTheConfigurationChangesMeanwhile(t *testing.T) {
	h := newOldHost(t)
	_, err := h.seal(t)
	expect.NoError(t, err)
	f, err := config.Read(configName, config.WithoutSecrets())
	expect.NoError(t, err)

	readAndReplaceKey := func(name string) ([]byte, error) {
		content, err := os.ReadFile(name)
		next := strings.ReplaceAll(string(content), h.recovery.Recipients()[0], h.site.Recipients()[0])
		return content, errors.Join(err, os.WriteFile(name, []byte(next), 0o600))
	}
	_, err = sealWith(t.Context(), readAndReplaceKey, configName, f.Clusters[1], &h.recipients)

	expect.Contains(t, err, "has changed while its secrets were read")
}
