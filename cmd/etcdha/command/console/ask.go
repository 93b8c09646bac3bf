package console

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

// Questions go to the terminal, even if stdout and stderr are redirected. Tests replace these functions.
var (
	CanAsk = func() bool { return term.IsTerminal(int(os.Stdin.Fd())) }
	Ask    = askLine
)

// Approve asks for confirmation on a terminal, unless --yes is given. Without a terminal, it approves.
func Approve(ctx context.Context, yes bool, question string) error {
	if yes || !CanAsk() {
		return nil
	}

	answer, err := Ask(ctx, question+" Type yes: ")
	if err != nil {
		return err
	}
	if strings.TrimSpace(answer) != "yes" {
		return fail.WithHint(errors.New("nothing was changed: you did not type yes"), "add --yes to confirm")
	}
	return nil
}

// AskSecret asks for a secret without showing it. After an interrupt, it turns the echo of
// the terminal on again.
func AskSecret(ctx context.Context, prompt string) ([]byte, error) {
	tty, err := openTerminal()
	if err != nil {
		return nil, err
	}

	terminal := int(tty.Fd())
	state, err := term.GetState(terminal)
	if err != nil {
		return nil, errors.Join(err, tty.Close())
	}

	secret, err := answer(ctx, tty, prompt, func() ([]byte, error) {
		secret, err := term.ReadPassword(terminal)
		fmt.Fprintln(io.Writer(tty))
		return secret, err
	})
	if ctx.Err() != nil {
		err = errors.Join(ctx.Err(), term.Restore(terminal, state))
	}
	return secret, err
}

// askLine asks for a line. Ctrl-D is an empty answer.
func askLine(ctx context.Context, question string) (string, error) {
	tty, err := openTerminal()
	if err != nil {
		return "", err
	}

	line, err := answer(ctx, tty, question, func() (string, error) { return bufio.NewReader(tty).ReadString('\n') })
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return line, err
}

func openTerminal() (*os.File, error) {
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return nil, errors.New("cannot ask for confirmation without a terminal")
	}
	return tty, nil
}

// answer shows a prompt and reads the answer, until ctx ends.
func answer[T any](ctx context.Context, tty *os.File, prompt string, read func() (T, error)) (T, error) {
	fmt.Fprint(NewScreen(tty), prompt)
	value, err := timer.Start(func() (T, error) {
		// Close the terminal in this goroutine, because the read cannot be canceled.
		defer tty.Close()
		return read()
	}).Wait(ctx, 0, nil)

	if errors.Is(err, timer.ErrAbandoned) {
		fmt.Fprintln(io.Writer(tty))
		err = ctx.Err()
	}
	return value, err
}
