package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/internal/timer"
)

// maxPasted is the size limit, in bytes, of a file that is searched for pasted characters. Hand-written files are smaller.
const maxPasted = 1 << 20

// pastedWait limits the time of the search for pasted characters, because an argument may be a path on a hung mount.
const pastedWait = 10 * time.Second

// explainPasted adds a hint to err if an argument, a variable or a file contains a look-alike character pasted from a
// web page. The hint never quotes the text, which may be a password.
func explainPasted(ctx context.Context, err error, args []string) error {
	if err == nil || strings.Contains(err.Error(), "web page") {
		return err
	}

	search := timer.Start(func() (string, error) { return pastedIn(args, errors.Is(err, fail.ErrUsage)), nil })
	found, _ := search.Wait(ctx, 0, time.After(pastedWait)) // after a timeout, return err without the hint
	if found == "" {
		return err
	}

	if hint := fail.Hint(err); hint != "" {
		return fail.ReplaceHint(err, "%s\n%s", found, hint)
	}
	return fail.WithHint(err, "%s", found)
}

func pastedIn(args []string, files bool) string {
	for i, arg := range args {
		if what := textfile.Pasted(arg); what != "" {
			return fmt.Sprintf("argument %d on the command line contains %s", i+1, what)
		}
	}

	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if what := textfile.Pasted(value); what != "" && (strings.HasPrefix(name, "ETCDHA_") || strings.HasPrefix(name, "ETCDCTL_")) {
			return name + " has " + what
		}
	}

	if !files {
		return ""
	}
	for _, arg := range args[min(1, len(args)):] {
		if _, value, ok := strings.Cut(arg, "="); ok && strings.HasPrefix(arg, "-") {
			arg = value
		}

		info, err := os.Stat(arg)
		if err != nil || !info.Mode().IsRegular() || info.Size() > maxPasted {
			continue
		}
		data, err := textfile.Read(arg)
		if err != nil {
			continue
		}

		text := string(textfile.Decode(data))
		if strings.ContainsRune(text, 0) { // skip binary files
			continue
		}
		if what := textfile.PastedSpace(text); what != "" {
			return arg + " has " + what
		}
	}
	return ""
}
