package kubernetes_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

const savedConfig = `# the keys of the cluster
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc:
      keys:
      - name: key1
        secret: MDEyMzQ1Njc4OWFiY2RlZg==
  - identity: {}
`

// An EncryptionConfiguration is read as editors and people save it. Otherwise the error has the cause, and no part of a key.
func TestSavedEncryptionConfig(t *testing.T) {
	file, key := filepath.Join(t.TempDir(), "encryption.yaml"), "/registry/secrets/shop/password"
	value := seal(t, "aescbc", "secrets/shop/password", "{}")
	inUTF16 := func(text string) string {
		b := []byte("\xff\xfe")
		for _, unit := range utf16.Encode([]rune(text)) {
			b = append(b, byte(unit), byte(unit>>8))
		}
		return string(b)
	}
	change := func(old, changed string) string { return strings.Replace(savedConfig, old, changed, 1) }
	for name, test := range map[string]struct{ content, cause string }{
		"byte-order mark": {"\ufeff" + savedConfig, ""},
		"CRLF":            {strings.ReplaceAll(savedConfig, "\n", "\r\n"), ""},
		"UTF-16":          {inUTF16(savedConfig), ""},
		"upper case":      {change("aescbc", "AESCBC"), ""},
		"empty parts":     {change("identity: {}", "identity:\n  -\n- providers:\n-"), ""},

		"empty":          {" \n", "is empty"},
		"code page":      {change("key1", "cl\xe9"), "invalid YAML in line 9"},
		"tab":            {change("      keys", "\tkeys"), "invalid YAML in line 8"},
		"no-break space": {change("kind: ", "kind:\u00a0"), "invalid YAML in line 4"},
		"code fence":     {"```yaml\n" + savedConfig + "```\n", "invalid YAML in line 1"},
		"open quote":     {change("MDEy", `"MDEy`), "quoted scalar from line 10"},
		"not base64":     {change("==", ""), "a key's secret is not valid base64"},
		"another type":   {change("- resources: [secrets]\n ", ""), "the field resources has the wrong type"},
		"no fields":      {"MDEyMzQ1Njc4OWFiY2RlZg==", "it has no fields"},
		"a short secret": {change("MDEy", ""), `key "key1" of aescbc: `},
		"another kind":   {change("EncryptionConfiguration", "Secret"), "its kind is wrong"},
		"without secret": {change("secret: ", "# "), `key "key1" of aescbc`},
		"another key":    {change("key1", "key2"), "which is missing from " + file},
	} {
		t.Run(name, func(t *testing.T) {
			expect.NoError(t, os.WriteFile(file, []byte(test.content), 0o600))
			decrypter, err := kubernetes.ReadEncryptionConfig(file)
			plain := []byte(nil)
			if err == nil {
				plain, err = decrypter.Decrypt([]byte(key), []byte(value))
			}
			if test.cause == "" {
				expect.NoError(t, err)
				expect.Equal(t, "decrypted value", string(plain), "{}")
				return
			}
			expect.ErrorIs(t, err, fail.ErrUsage)
			expect.Contains(t, err, test.cause)
			expect.Omits(t, err, "MDEy")
		})
	}
}

func TestARotatedKeyIsFoundInABackup(t *testing.T) {
	decrypter := kubernetes.KeysIn([]byte(savedConfig))

	_, err := decrypter.Decrypt([]byte("/registry/secrets/shop/a"), []byte("k8s:enc:aescbc:v1:key1:of another key"))
	expect.Contains(t, fail.Hint(err), "etcdha restore files ID --print FILE")
}
