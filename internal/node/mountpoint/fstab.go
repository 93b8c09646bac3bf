package mountpoint

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/textfile"
)

const fstab = "/etc/fstab"

// fstabPoints returns the mount points in this host's fstab, or nil if the file cannot be read.
func fstabPoints() []string {
	data, _ := textfile.Read(fstab)
	return parseFstab(data)
}

// parseFstab returns the mount points in an fstab(5) file. It includes noauto entries, which a script or a person has
// to mount. It also includes incomplete entries, which may be the reason why a mount failed.
func parseFstab(data []byte) (points []string) {
	for line := range strings.Lines(string(textfile.Decode(data))) {
		fields := strings.Fields(line)
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}

		source := unescape(fields[0])
		point := unescape(fields[1])
		isSwap := len(fields) > 2 && fields[2] == "swap"
		if filepath.IsAbs(point) && !isSwap && !isOntoItself(source, point) {
			points = append(points, point)
		}
	}
	return points
}

// isOntoItself reports whether a directory is mounted onto itself. Such a mount changes only the mount options, not the
// visible files.
func isOntoItself(source, point string) bool { return filepath.Clean(source) == filepath.Clean(point) }

// octalByte matches an escape, such as \040 for a space.
var octalByte = regexp.MustCompile(`\\[0-3][0-7]{2}`)

func unescape(field string) string {
	return octalByte.ReplaceAllStringFunc(field, func(escape string) string {
		n, _ := strconv.ParseUint(escape[1:], 8, 8) // The pattern matches only valid numbers.
		return string([]byte{byte(n)})
	})
}
