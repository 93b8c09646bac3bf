package kubernetes_test

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

const storedObject = `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"password"}}`

func configOf(keys ...storageKey) []byte {
	config := []byte("kind: EncryptionConfiguration\nresources:\n- resources: ['*.*']\n  providers:\n")
	for _, k := range keys {
		secret := base64.StdEncoding.EncodeToString([]byte(k.secret))
		config = fmt.Appendf(config, "  - %s: {keys: [{name: %q, secret: %s}]}\n", k.provider, k.name, secret)
	}
	return config
}

func (s *store) tryKeys(files map[string][]byte) []kubernetes.KeyUse {
	uses, err := kubernetes.TryKeys(s.t.Context(), s.db(), files)
	expect.NoError(s.t, err)
	return uses
}

// randomKeys returns keys that often share a name.
func randomKeys(rnd *rand.Rand) (keys []storageKey) {
	for range 5 {
		keys = append(keys, storageKey{
			[]string{"aescbc", "aescbc", "aesgcm", "secretbox", "kms"}[rnd.IntN(5)],
			[]string{"key1", "key1", "key-2026-04-16T12:29:38Z", "key-2026-04-16T12:40:00-07:00"}[rnd.IntN(4)],
			fmt.Sprintf("%032x", rnd.Uint64()),
		})
	}
	return keys
}

// writeHistory writes, deletes and compacts at random. It returns the key of each object that is encrypted at the end.
func (s *store) writeHistory(rnd *rand.Rand, keys []storageKey) map[string]storageKey {
	live := make(map[string]storageKey)
	for range 30 {
		object := fmt.Sprintf("%s/shop/o%d", []string{"secrets", "configmaps"}[rnd.IntN(2)], rnd.IntN(3))
		delete(live, object)
		switch rnd.IntN(10) {
		case 0, 1:
			s.delete(object)
		case 2:
			s.Compact(s.put(object, storedObject))
		default:
			live[object] = keys[rnd.IntN(len(keys))]
			s.put(object, live[object].seal(s.t, object, storedObject))
		}
	}
	return live
}

func expectedUses(live map[string]storageKey, kept []storageKey) map[string]kubernetes.KeyUse {
	want := make(map[string]kubernetes.KeyUse)
	for _, k := range live {
		name := k.provider + ":" + k.name
		use := want[name]
		use.Name, use.IsKMS = name, k.provider == "kms"
		use.Objects++
		if !slices.Contains(kept, k) {
			use.Unread++
			use.Differs = slices.ContainsFunc(kept, func(o storageKey) bool { return o.provider == k.provider && o.name == k.name })
		}
		want[name] = use
	}
	return want
}

// The claim is compared with a model of the writes, and with the objects that come back with the kept file.
func TestKeysInUseAgreeWithExtract(t *testing.T) {
	file := filepath.Join(t.TempDir(), "kept")
	for seed := range rounds.Of[uint64](60, 15) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rnd, s := rand.New(rand.NewPCG(seed, 0)), newStore(t)
			keys := randomKeys(rnd)
			live := s.writeHistory(rnd, keys)
			all := configOf(keys...)
			kept := slices.DeleteFunc(keys, func(k storageKey) bool { return k.provider == "kms" || rnd.IntN(4) == 0 })
			got, claimed := make(map[string]kubernetes.KeyUse), 0
			for _, use := range s.tryKeys(map[string][]byte{file: configOf(kept...), "/notes": []byte("{EncryptionConfiguration")}) {
				use.Fingerprints, use.File = nil, ""
				got[use.Name] = use
				claimed += int(use.Unread)
			}
			if diff := cmp.Diff(expectedUses(live, kept), got); diff != "" {
				t.Errorf("keys in use (-want +got):\n%s", diff)
			}
			expect.NoError(t, os.WriteFile(file, configOf(kept...), 0o600))
			decrypter, err := kubernetes.ReadEncryptionConfig(file)
			expect.NoError(t, err)
			for _, use := range s.tryKeys(map[string][]byte{"/all": all}) {
				if lacks := decrypter.Keyring().Lacks(use); lacks != (got[use.Name].Unread > 0) {
					t.Errorf("the keyring lacks %+v: %t", use, lacks)
				}
			}
			if _, result := s.extract("", "shop", kubernetes.ExtractOptions{Decrypter: decrypter}); result.Unread != claimed {
				t.Errorf("%d objects are lost, and %d were claimed", result.Unread, claimed)
			}
		})
	}
}

func TestKeysInUseAreBoundedAndShowNoValue(t *testing.T) {
	s := newStore(t)
	s.put("secrets/shop/malformed", "k8s:enc:aescbc:v1:hunter2")
	for i := range 199 {
		s.put(fmt.Sprint("secrets/shop/", i), fmt.Sprintf("k8s:enc:aescbc:v1:key%d:hunter2:", i))
	}
	uses, unread := s.tryKeys(nil), int64(0)
	for _, use := range uses {
		unread += use.Unread
	}
	expect.Equal(t, "number of keys", len(uses), 65)
	expect.Equal(t, "unread objects", unread, 200)
	expect.Omits(t, uses, "hunter2")
}

func TestTokenOpensTheKeyOfK3s(t *testing.T) {
	s, key := newStore(t), storageKey{"aescbc", "aescbckey", "0123456789abcdef"}
	s.put("secrets/shop/password", key.seal(t, "", storedObject))
	derived, err := pbkdf2.Key(sha1.New, "pass:word", []byte("5a17"), 4096, 32)
	expect.NoError(t, err)
	block, err := aes.NewCipher(derived)
	expect.NoError(t, err)
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	expect.NoError(t, err)
	encode, sum := base64.StdEncoding.EncodeToString, sha256.Sum256([]byte("pass:word"))
	data := fmt.Appendf(nil, `{"EncryptionConfig": {"Timestamp": "2026-04-16T12:29:38Z", "Content": %q}}`, encode(configOf(key)))
	s.Put("/bootstrap/"+hex.EncodeToString(sum[:])[:12], "5a17:"+encode(gcm.Seal(nil, nil, data, nil)))
	for token, unread := range map[string]int64{"K10ab12::server:pass:word\n": 0, "pass:word": 0, "K10ab12::server:rotated\n": 1} {
		uses := s.tryKeys(map[string][]byte{"/var/lib/rancher/rke2/server/token": []byte(token)})
		if len(uses) != 1 || uses[0].Unread != unread {
			t.Errorf("with %q: %+v", token, uses)
		}
	}
}

func TestPlainSecretsNeedIdentity(t *testing.T) {
	s, key, file := newStore(t), storageKey{"aescbc", "k1", "0123456789abcdef"}, filepath.Join(t.TempDir(), "keys")
	s.put("secrets/shop/old", storedObject)
	s.put("secrets/shop/new", key.seal(t, "", storedObject))
	s.put("configmaps/shop/prices", storedObject)
	use, err := kubernetes.PlainSecrets(t.Context(), s.db(), "/registry/")
	expect.NoError(t, err)
	strict := string(configOf(key))
	for config, lacks := range map[string]bool{
		strict: true, strict + "  - identity: {}": false, strings.ReplaceAll(strict, "*.*", "pods"): false,
	} {
		expect.NoError(t, os.WriteFile(file, []byte(config), 0o600))
		d, err := kubernetes.ReadEncryptionConfig(file)
		expect.NoError(t, err)
		if use.Objects != 1 || d.Keyring().Lacks(use) != lacks {
			t.Errorf("%+v with %s", use, config)
		}
	}
}
