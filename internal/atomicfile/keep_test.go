package atomicfile

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
)

// contents describes each file of the working directory as name=content.
func contents() string {
	var all []string
	for _, entry := range must.Get(os.ReadDir(".")) {
		content, _ := os.ReadFile(entry.Name()) // a dangling link has none
		all = append(all, entry.Name()+"="+string(content))
	}
	return fmt.Sprint(all)
}

func replacement(t *testing.T) *File {
	t.Chdir(t.TempDir())
	must.Do(os.WriteFile("f", []byte("old"), Mode))

	f := must.Get(Create("f"))
	must.Get(f.WriteString("new"))
	return f
}

func refuseLink(string, string) error { return syscall.EPERM }

func TestCommitKeepingOverwritesNothing(t *testing.T) {
	for name, test := range map[string]struct {
		prepare    func() error
		kept, want string
	}{
		"free name":          {func() error { return nil }, "f.a", "[f=new f.a=old]"},
		"taken name":         {func() error { return os.WriteFile("f.a", []byte("older"), Mode) }, "f.a.2", "[f=new f.a=older f.a.2=old]"},
		"link to the file":   {func() error { return os.Symlink("f", "f.a") }, "f.a.2", "[f=new f.a=new f.a.2=old]"},
		"dangling link":      {func() error { return os.Symlink("gone", "f.a") }, "f.a.2", "[f=new f.a= f.a.2=old]"},
		"interrupted commit": {func() error { return os.Link("f", "f.a") }, "f.a", "[f=new f.a=old]"},
	} {
		for system, link := range map[string]func(string, string) error{"hard links": os.Link, "no hard links": refuseLink} {
			t.Run(name+", "+system, func(t *testing.T) {
				f := replacement(t)
				must.Do(test.prepare())

				kept, err := f.commitKeeping(".a", link)
				expect.NoError(t, err)
				expect.Equal(t, "kept file", kept, test.kept)
				expect.Equal(t, "directory", contents(), test.want)
			})
		}
	}
}

func TestFailedCommitKeepingLeavesTheOldFile(t *testing.T) {
	f := replacement(t)
	_, err := f.commitKeeping(".a", func(string, string) error {
		must.Do(os.Remove(must.Get(filepath.Glob(".*.tmp"))[0])) // makes the last step fail
		return syscall.EPERM
	})

	expect.Equal(t, "failed", err != nil, true)
	expect.Equal(t, "directory", contents(), "[f=old]")
}
