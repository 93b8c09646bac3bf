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

// maxPasted is more than a file has that people write.
const maxPasted = 1 << 20

// pastedWait limits the search, because an argument may be a path on a hung mount.
const pastedWait = 10 * time.Second

// explainPasted adds to the hint of an error that the command line, a variable or a file has a character from a web page, which looks like
// another one. It never shows the text, which may be a password.
func explainPasted(ctx context.Context, err error, args []string) error {
	if err == nil || strings.Contains(err.Error(), "web page") {
		return err
	}
	search := timer.Start(func() (string, error) { return pastedIn(args, errors.Is(err, fail.ErrUsage)), nil })
	found, _ := search.Wait(ctx, 0, time.After(pastedWait)) // the error is complete without this hint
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
		if strings.ContainsRune(text, 0) { // an archive or a db has any bytes by chance
			continue
		}
		if what := textfile.PastedSpace(text); what != "" {
			return arg + " has " + what
		}
	}
	return ""
}
