//go:build linux

package nodes

import (
	"os"
	"path/filepath"
	"sync"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The image of etcdha. Its registry does not exist, so kubelet can only run what loadImage has given it.
const (
	imageRepository = "example.invalid/etcdha"
	imageTag        = "lab"
	image           = imageRepository + ":" + imageTag
)

// builtImage is the archive of the image. The first story that needs it builds it for all.
var builtImage struct {
	sync.Mutex
	archive []byte
}

// loadImage gives the node the image of deploy/Dockerfile.
func (n *node) loadImage() {
	n.t.Helper()
	expect.NoError(n.t, os.WriteFile(n.disk("/var/tmp/image.tar"), n.buildImage(), 0o600))
	n.must("ctr -n k8s.io images import /var/tmp/image.tar; rm /var/tmp/image.tar")
}

func (n *node) buildImage() []byte {
	n.t.Helper()
	builtImage.Lock()
	defer builtImage.Unlock()
	if builtImage.archive == nil {
		const dir = "/var/tmp/context"
		for _, name := range []string{"deploy/Dockerfile", "LICENSE", "e2e/nodes/testdata/image.sh"} {
			text, err := os.ReadFile(filepath.Join(tree, name))
			expect.NoError(n.t, err)
			n.write(filepath.Join(dir, filepath.Base(name)), string(text))
		}
		n.must("cd " + dir + "; bash image.sh " + image)
		archive, err := os.ReadFile(n.disk(dir + "/image.tar"))
		expect.NoError(n.t, err)
		builtImage.archive = archive
	}
	return builtImage.archive
}
