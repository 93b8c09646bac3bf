package remote

import (
	"context"
	"fmt"
	"os"
	"runtime"

	"github.com/etcdha/etcdha/internal/fail"
)

// copies begins the directory into which a connection copies the program. Programs may run there, other than in most temporary directories, and no other
// user can write there.
const copies = "/var/lib/etcdha-recover."

// missingError is the system of a host that does not have the program, as uname has it.
type missingError string

func (e missingError) Error() string { return missing + string(e) }

// asRoot lets $s begin a command that root runs.
const asRoot = `s=; [ "$(id -u)" = 0 ] || s='sudo -n'
`

// find returns the lines that run the program, if the host has it in this version.
func (p Program) find() string {
	return asRoot + `for e in "$(command -v etcdha)" /usr/local/bin/etcdha; do
    [ -n "$e" ] && [ "$("$e" version 2>/dev/null)" = ` + quote(p.Version) + ` ] && exec $s "$e" ` + p.Argument + `
done
echo
echo ` + quote(missing) + `"$(uname -s)/$(uname -m)"`
}

// machines are the names that uname has for those of Go.
var machines = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}

// install copies the program to a host, and runs it there.
func (p Program) install(ctx context.Context, destination, system string) (*Host, error) {
	if runtime.GOOS != "linux" || system != "Linux/"+machines[runtime.GOARCH] {
		return nil, fail.WithHint(fmt.Errorf("%s (%s) has no %s, and the one here is for %s/%s", destination, system, p.Version, runtime.GOOS, runtime.GOARCH),
			"install this version there, as /usr/local/bin/etcdha")
	}
	self, err := os.Open(p.File)
	if err != nil {
		return nil, err
	}
	defer self.Close()
	info, err := self.Stat()
	if err != nil {
		return nil, err
	}
	line := fmt.Sprintf(`%sd=$($s mktemp -d %sXXXXXX) && head -c %d | $s sh -c "cat > $d/etcdha && chmod 700 $d/etcdha" && exec $s "$d/etcdha" %s`, asRoot, copies, info.Size(), p.Argument)
	return start(ctx, destination, ssh(destination, line), self)
}
