package atomicfile

import "io/fs"

// Options describes the file that [WriteFile] writes.
type Options struct {
	// Mode is the permission of the file, regardless of the umask. The default is [Mode].
	Mode fs.FileMode

	// Owner is the owner of the file. The default is the user of this process.
	Owner *Owner

	// NoClobber makes WriteFile return [fs.ErrExist] instead of replacing a file.
	NoClobber bool
}

// Owner identifies the user and the group that own a file.
type Owner struct{ UID, GID int }

// WriteFile writes a file atomically and durably. The file has its owner and mode before it appears at path. The directory
// must exist. To keep the owner and mode of an existing file, use [ReplaceFile].
func WriteFile(path string, data []byte, o Options) error {
	f, err := createWith(path, data)
	if err != nil {
		return err
	}
	defer f.Abort()

	// Set the owner first, because chown clears the setuid and setgid bits.
	if o.Owner != nil {
		if err := f.Chown(o.Owner.UID, o.Owner.GID); err != nil {
			return err
		}
	}
	if o.Mode != 0 {
		if err := f.Chmod(o.Mode); err != nil {
			return err
		}
	}

	if o.NoClobber {
		return f.CommitNew()
	}
	return f.Commit()
}

// createWith is like [Create], but also writes the content.
func createWith(path string, data []byte) (*File, error) {
	f, err := Create(path)
	if err != nil {
		return nil, err
	}

	if _, err := f.Write(data); err != nil {
		f.Abort()
		return nil, err
	}
	return f, nil
}
