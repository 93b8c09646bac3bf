package seal_test

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage/seal"
)

func TestAKeyComesBackFromAPasswordManager(t *testing.T) {
	pairs := keyPairs(t)
	for _, kind := range []string{"native", "post-quantum"} {
		key := strings.TrimSpace(pairs[kind].identity)
		file := "# Opens backups of etcd\n# public key: " + pairs[kind].recipient + "\n" + key + "\n"
		recipients := new(seal.Recipients)
		expect.NoError(t, recipients.Add(pairs[kind].recipient))
		for form, note := range map[string]string{
			"with a URL":        file + "s3://backups/etcd\n",
			"with a label":      "Production\r\nKey: " + key + ".\r\n",
			"on one line":       strings.ReplaceAll(file, "\n", " "),
			"without line ends": strings.ReplaceAll(file, "\n", "") + "S3",
			"in quotes":         `"` + file + `"`,
		} {
			ids := new(seal.Identities)
			if err := ids.AddFile(keyFile(t, note), nil); err != nil || len(recipients.OpenedBy(ids)) != 1 {
				t.Errorf("%s, %s: %d identities, %v", kind, form, ids.Len(), err)
			}
		}
		if err := new(seal.Identities).AddFile(keyFile(t, file+"old: AGE-SECRET-KEY-1QQQQ"), nil); err == nil {
			t.Errorf("%s: a second key that is cut short is ignored", kind)
		}
	}
}
