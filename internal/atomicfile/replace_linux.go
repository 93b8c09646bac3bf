package atomicfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// signatureXattrs lists the extended attributes that sign a file's content. They would be invalid for the new content.
var signatureXattrs = []string{"security.ima", "security.evm"}

// keepExtended copies the extended attributes from the file at path to f. They include the SELinux context, the ACL,
// and any other attributes that the caller can see.
func keepExtended(f *os.File, path string) error {
	names, err := listXattrs(path)
	if err != nil {
		return fmt.Errorf("cannot list the extended attributes of %s: %w", path, err)
	}

	for _, name := range names {
		if slices.Contains(signatureXattrs, name) {
			continue
		}

		value, err := readAttribute(func(buffer []byte) (int, error) { return unix.Getxattr(path, name, buffer) })
		if err != nil {
			return fmt.Errorf("cannot read the extended attribute %s of %s: %w", name, path, err)
		}

		current, err := readAttribute(func(buffer []byte) (int, error) { return unix.Fgetxattr(int(f.Fd()), name, buffer) })
		if err == nil && bytes.Equal(current, value) {
			continue
		}
		if err := unix.Fsetxattr(int(f.Fd()), name, value, 0); err != nil {
			return fmt.Errorf("cannot preserve the extended attribute %s of %s: %w", name, path, err)
		}
	}

	return removeInheritedACL(f, names)
}

// aclXattr is the extended attribute that holds a file's ACL, which a new file inherits from its directory.
const aclXattr = "system.posix_acl_access"

// removeInheritedACL removes f's inherited ACL, unless the old file also has an ACL. Other attributes set by the system
// are kept, because SELinux needs a context.
func removeInheritedACL(f *os.File, names []string) error {
	if slices.Contains(names, aclXattr) {
		return nil
	}

	err := unix.Fremovexattr(int(f.Fd()), aclXattr)
	if err != nil && !errors.Is(err, unix.ENODATA) && !errors.Is(err, unix.ENOTSUP) {
		return fmt.Errorf("remove the inherited ACL from %s: %w", f.Name(), err)
	}
	return nil
}

// listXattrs returns the names of a file's extended attributes.
func listXattrs(path string) ([]string, error) {
	list, err := readAttribute(func(buffer []byte) (int, error) { return unix.Listxattr(path, buffer) })
	if errors.Is(err, unix.ENOTSUP) {
		return nil, nil
	}
	return strings.FieldsFunc(string(list), func(r rune) bool { return r == 0 }), err
}

// readAttribute returns the result of an xattr system call. It calls the given function once to get the size, and again to get
// the data.
func readAttribute(read func([]byte) (int, error)) ([]byte, error) {
	size, err := read(nil)
	if err != nil || size == 0 {
		return nil, err
	}

	buffer := make([]byte, size)
	n, err := read(buffer)
	return buffer[:max(n, 0)], err
}
