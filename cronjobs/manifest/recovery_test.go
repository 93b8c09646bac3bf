package manifest_test

import (
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/manifest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

const recoveryCluster = `clusters:
- name: c
  stores: [s]
  encryption: {recipientsFiles: [secrets/age/recipients]}
  jobs: {snapshot: {schedule: "@hourly"}}
`

func TestRecoveryNamesWhatTheLineNeeds(t *testing.T) {
	const (
		bucket = "{url: 's3://backups/etcd?region=eu-central-1'}"
		local  = "  endpoints: ['https://127.0.0.1:2379']\n"
	)
	for name, c := range map[string]struct {
		store, cluster string
		o              manifest.Options
		want           []string
	}{
		"bucket": {bucket, local, manifest.Options{CredentialsSecret: "keys"}, []string{
			"\n#   etcdha recover --store 's3://backups/etcd?region=eu-central-1' --cluster c --identity PRIVATE_KEY_FILE\n",
			"AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY", "variable of the Secret keys",
		}},
		"azure": {"{url: 'azblob://backups/etcd?account=main'}", local, manifest.Options{}, []string{"AZURE_STORAGE_KEY"}},
		"variable": {"{url: 's3://backups/${SITE}?region=a'}", local, manifest.Options{}, []string{
			`--store 's3://backups/'"${SITE:?}"'?region=a' `, "set SITE ",
		}},
		"volume": {"{url: /backups}", local, manifest.Options{Claim: "a"}, []string{
			"--store /backups ", "mount the volume of the backups at /backups",
		}},
		"k3s": {bucket, local + "  tls: {caFile: /var/lib/rancher/k3s/server/tls/etcd/server-ca.crt}\n", manifest.Options{}, []string{
			"etcdha snapshot get now etcd-snapshot.db --kubernetes --store ", "docs/k3s.md",
		}},
		"statefulset": {bucket, "  endpoints: ['https://etcd.db.svc:2379']\n", manifest.Options{}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			file, text := written(t, "stores: {s: "+c.store+"}\n"+recoveryCluster+c.cluster)
			c.o.Image = image

			for _, render := range []render{manifest.Daemon, manifest.CronJobs} {
				m, err := render(file, text, c.o)
				expect.NoError(t, err)

				got := strings.Join(m.Recovery(), "\n")
				if c.want == nil {
					expect.Equal(t, "the lines", got, "")
					continue
				}
				expect.Contains(t, got, c.want...)
			}
		})
	}
}

// Whatever characters a store has, the first comment stays a comment, and a shell reads the store from it unchanged.
func TestRecoveryLineSurvivesAnyCharacter(t *testing.T) {
	need.Programs(t, "bash")
	parts := []string{
		"a", "é", " ", "'", `"`, `\`, "$", "${A}", "$(a)", "`", "#", ";", "&", "*", "!", ": ", "---",
		"\t", "\n", "\r", "\u0085", "\u2028", "\u2029",
	}
	random := rand.New(rand.NewPCG(1, 2))

	for round := range 20 {
		random.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
		store := "/backups/" + strings.Join(parts[:1+random.IntN(len(parts))], "") + "z"
		file, text := written(t, "stores: {s: {url: "+config.Quote(store)+"}}\n"+recoveryCluster+"  endpoints: ['https://127.0.0.1:2379']\n")
		m, err := manifest.CronJobs(file, text, manifest.Options{Image: image})
		expect.NoError(t, err)
		data, err := m.YAML()
		expect.NoError(t, err)

		header, _, _ := strings.Cut(string(data), "\n---\n")
		var content any
		if err := yaml.Unmarshal([]byte(header), &content); err != nil || content != nil {
			t.Fatalf("round %d: the header is not only a comment (%v, %v):\n%s", round, err, content, header)
		}

		line := strings.TrimPrefix(strings.Split(header, "\n")[1], "#")
		out, err := exec.CommandContext(t.Context(), "bash", "-c", `etcdha() { printf '%s\0' "$@"; };`+line).Output()
		expect.NoError(t, err)
		got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
		if want := []string{"recover", "--store", store, "--cluster", "c", "--identity", "PRIVATE_KEY_FILE"}; !slices.Equal(got, want) {
			t.Errorf("round %d: %s\ngot  %q\nwant %q", round, line, got, want)
		}
	}
}
