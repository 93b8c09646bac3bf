package initcmd

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/hostservice"
	"github.com/etcdha/etcdha/deploy/systemd"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestEitherKeyOpensTheFirstBackup(t *testing.T) {
	t.Chdir(t.TempDir())
	var events atomic.Int64
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { events.Add(1) }))
	defer webhook.Close()
	configure(t, etcdtest.Start(t, nil), webhook.URL+"/t0ken")
	out, err := runInit(t)
	expect.NoError(t, err)
	expect.Contains(t, out, "restored and compared", "accepted a test event", "Save "+recoveryKey+" in your password manager",
		"etcdha daemon --config")
	expect.Equal(t, "the webhook got an event", events.Load() > 0, true)
	expect.Equal(t, "shown secret", regexp.MustCompile("t0ken|AGE-SECRET-KEY").FindString(out+read(t, configFile)), "")
	for _, name := range []string{"etc", configFile, nodeKey, recoveryKey, "etc/secrets/etcdha/webhook", "etc/secrets/etcdha/sign-key"} {
		info, err := os.Stat(name)
		expect.NoError(t, err)
		expect.Equal(t, "rights of others to "+name, info.Mode()&0o077, 0)
	}

	backups, err := filepath.Glob("backups/shop/*/snapshots/*/db.*")
	if err != nil || len(backups) != 1 {
		t.Fatalf("backups: %v, %v", backups, err)
	}
	for _, name := range []string{recoveryKey, nodeKey} {
		identities, err := age.ParseIdentities(strings.NewReader(read(t, name)))
		expect.NoError(t, err)
		if _, err := age.Decrypt(strings.NewReader(read(t, backups[0])), identities...); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAFurtherNodeKeepsTheRecoveryKey(t *testing.T) {
	t.Chdir(t.TempDir())
	endpoint := etcdtest.Start(t, nil)
	configure(t, endpoint, "")
	_, err := runInit(t)
	expect.NoError(t, err)
	first, err := loadKey(recoveryKey)
	expect.NoError(t, err)
	write(t, "note", "etcd of the shop: "+strings.ReplaceAll(first.content, "\n", " "))
	expect.NoError(t, os.Remove(recoveryKey))
	expect.NoError(t, os.Remove(configFile))
	other, err := newKey("other")
	expect.NoError(t, err)
	write(t, "other", other.content)
	write(t, "both", other.content+first.content)
	before := filesHere(t)

	for file, want := range map[string]string{recoveryKey: "no such file", nodeKey: "node key", "other": "cannot decrypt", "both": "one age"} {
		_, err = runInit(t, "--endpoints="+endpoint, "--store=backups", "--cluster=shop", "--recovery-key="+file)
		expect.Contains(t, err, "this cluster already has backup keys", want)
	}
	expect.Equal(t, "files", filesHere(t), before)

	expect.NoError(t, os.Rename("note", recoveryKey))
	configure(t, endpoint, "")
	expect.Contains(t, read(t, configFile), first.recipient)
}

func TestAPostQuantumRecoveryKeySetsUpANodeAndItsSuccessor(t *testing.T) {
	t.Chdir(t.TempDir())
	endpoint := etcdtest.Start(t, nil)
	identity, err := age.GenerateHybridIdentity()
	expect.NoError(t, err)
	write(t, recoveryKey, identity.String())

	configure(t, endpoint, "")
	_, err = runInit(t)
	expect.NoError(t, err)
	first := read(t, nodeKey)
	expect.Contains(t, first, "AGE-SECRET-KEY-PQ-1")
	expect.Contains(t, read(t, recoveryKey), identity.String()+"\n# etcdha verify key: ")

	expect.NoError(t, os.RemoveAll("etc"))
	configure(t, endpoint, "")
	expect.Equal(t, "the node key of the successor", read(t, nodeKey), first)
}

func TestAMistakeOrADryRunWritesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	endpoints := "--endpoints=" + etcdtest.Start(t, nil)
	write(t, "notes.txt", "not a key")
	for want, flags := range map[string][]string{
		"no store given":                     nil,
		"missing":                            {"--store=missing/backups"},
		"produce an invalid configuration":   {"--store=backups", "--webhook=no-url"},
		"notes.txt exists but is not an age": {"--store=backups", "--recovery-key=notes.txt"},
	} {
		_, err := runInit(t, append(flags, endpoints)...)
		expect.Contains(t, err, want)
	}
	out, err := runInit(t, endpoints, "--store=backups", "--cluster=shop", "--dry-run")
	expect.NoError(t, err)
	expect.Contains(t, out, `name: "shop"`)
	expect.Equal(t, "files", filesHere(t), map[string]string{"notes.txt": "not a key"})
}

func TestASecondRunRefusesFlagsThatItWouldIgnore(t *testing.T) {
	t.Chdir(t.TempDir())
	endpoint := etcdtest.Start(t, nil)
	webhook := endpoint + "/hook" // a dry run sends nothing
	configure(t, endpoint, webhook)
	other, err := loadKey("other.key")
	expect.NoError(t, err)
	expect.NoError(t, other.create(secretMode))
	before := filesHere(t)
	for flag, values := range map[string]struct{ same, other string }{
		"--store":        {"./backups/", "elsewhere"},
		"--cluster":      {"shop", "staging"},
		"--endpoints":    {strings.TrimPrefix(endpoint, "http://"), endpoint + "/other"},
		"--webhook":      {webhook, webhook + "2"},
		"--recovery-key": {recoveryKey, other.name},
	} {
		out, err := runInit(t, "--dry-run", flag+"="+values.same)
		expect.NoError(t, err)
		expect.Contains(t, out, "already exists and was not changed")
		_, err = runInit(t, "--dry-run", flag+"="+values.other)
		expect.Contains(t, err, "does not match "+flag)
	}
	expect.Equal(t, "files", filesHere(t), before)

	expect.NoError(t, os.Remove(recoveryKey)) // as init has asked
	_, err = runInit(t, "--dry-run", "--recovery-key="+recoveryKey)
	expect.NoError(t, err)
}

// The first run ended before its last file, the configuration.
func TestAnInterruptedRunKeepsItsSecrets(t *testing.T) {
	t.Chdir(t.TempDir())
	endpoint := etcdtest.Start(t, nil)
	configure(t, endpoint, endpoint+"/hook")
	before := filesHere(t)
	expect.NoError(t, os.Remove(configFile))

	_, err := runInit(t, "--endpoints="+endpoint, "--store=backups", "--webhook="+endpoint+"/other")
	expect.Contains(t, err, "webhook already exists, and its content is different")
	configure(t, endpoint, endpoint+"/hook")
	expect.Equal(t, "files", filesHere(t), before)
}

func TestOnlyAnUnchangedConfigurationOfThePackageIsReplaced(t *testing.T) {
	t.Chdir(t.TempDir())
	endpoint := etcdtest.Start(t, nil)
	edited := systemd.Config + "misspelled: true\n"
	write(t, configFile, edited)
	_, err := runInit(t, "--endpoints="+endpoint, "--store=backups")
	expect.Contains(t, err, "misspelled")
	expect.Equal(t, "files", filesHere(t), map[string]string{configFile: edited})

	packaged := "# A comment of an earlier version.\n" + systemd.Config
	write(t, configFile, packaged)
	configure(t, endpoint, "")
	expect.Equal(t, "saved file", read(t, configFile+".packaged"), packaged)
	expect.Contains(t, read(t, configFile), `name: "shop"`)
}

// The service has none of the variables of the shell.
func TestVariablesOfTheShellGetIntoTheConfiguration(t *testing.T) {
	t.Chdir(t.TempDir())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			t.Error("a dry run has written to the store")
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	t.Setenv("AWS_ENDPOINT_URL", server.URL)
	t.Setenv("AWS_REGION", "eu-north-1")
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s3cret")
	out, err := runInit(t, "--endpoints="+etcdtest.Start(t, nil), "--store=s3://bucket/etcd", "--dry-run")
	expect.NoError(t, err)
	expect.Contains(t, out, "region=eu-north-1", "endpoint=http", `secretKeyFile: "secrets/etcdha/secretKey"`)
	expect.Equal(t, "the secret is shown", strings.Contains(out, "s3cret"), false)
}

func TestOnlyTheProofOfANewMemberIsQuiet(t *testing.T) {
	t.Chdir(t.TempDir())
	var events atomic.Int64
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { events.Add(1) }))
	defer webhook.Close()
	configure(t, etcdtest.Start(t, nil), webhook.URL)

	packed, err := runInit(t, "--step="+stepPack)
	expect.NoError(t, err)
	expect.Contains(t, packed, `"IsQuiet":true`)

	for step, want := range map[string]int64{stepQuiet: 0, stepProof: 1} {
		events.Store(0)

		out, err := runInit(t, "--step="+step)
		expect.NoError(t, err)

		expect.Contains(t, out, "restored and compared", `"Failure":null`)
		expect.Equal(t, "events of the step "+step, events.Load(), want)
	}
}

func TestOnlyAPostponedAuditIsScheduledLater(t *testing.T) {
	t.Chdir(t.TempDir())
	configure(t, etcdtest.Start(t, nil), "")
	written := read(t, configFile)
	scheduled := strings.NewReplacer("# audit: {", "audit: {",
		"for a control plane of three nodes or more", "is the control plane highly available?").Replace(written)

	for name, c := range map[string]struct {
		text        string
		isPostponed bool
	}{
		"as init wrote it":          {written, true},
		"scheduled already":         {scheduled, false},
		"commented out by the user": {strings.Replace(scheduled, "audit: {", "# audit: {", 1), false},
		"with the user's schedule":  {written + "    audit: {schedule: \"@weekly\"}\n", false},
		"turned off by the user":    {written + "    audit: {schedule: \"off\"}\n", false},
	} {
		write(t, configFile, c.text)
		expect.Equal(t, name+": is postponed", hostservice.HasPostponedAudit(configFile), c.isPostponed)

		expect.NoError(t, hostservice.ScheduleAudit(configFile))

		want := c.text
		if c.isPostponed {
			want = scheduled
		}
		expect.Equal(t, name, read(t, configFile), want)
	}
}

func TestInitNamesAPostponedAuditOnAGrownControlPlane(t *testing.T) {
	t.Chdir(t.TempDir())
	configure(t, etcdtest.Start(t, nil), "")
	postponed := read(t, configFile)
	scheduled := strings.Replace(postponed, "# audit: {", "audit: {", 1)

	for name, c := range map[string]struct {
		text, hostCluster string
		members           int
		isNamed           bool
	}{
		"three nodes":        {postponed, "shop", 3, true},
		"two nodes":          {postponed, "shop", 2, false},
		"scheduled by hand":  {scheduled, "shop", 3, false},
		"without Kubernetes": {postponed, "", 3, false},
	} {
		write(t, configFile, c.text)
		var screen strings.Builder
		s := &setup{initOptions: &initOptions{config: configFile}, out: &screen}
		f := &config.File{Clusters: []config.Cluster{{Name: "shop"}}, HostCluster: c.hostCluster}

		s.warnOfPostponedAudit(f, func(config.Cluster) int { return c.members })

		expect.Equal(t, name, strings.Contains(screen.String(), "is not scheduled"), c.isNamed)
	}
}
