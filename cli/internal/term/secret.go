package term

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// maxSecret bounds a line that AskSecret reads from a pipe.
const maxSecret = 16 << 10

// AskSecret prints a question on w, and returns the next line of r. A terminal doesn't show the line. If
// ctx ends first, the terminal shows input again, and the process should exit: a goroutine still reads r.
func AskSecret(ctx context.Context, r io.Reader, w io.Writer, question string) (string, error) {
	read := func() ([]byte, error) { return readLine(r) }
	if Is(r) {
		fd := int(r.(*os.File).Fd())
		state, err := term.GetState(fd)
		if err != nil {
			return "", err
		}
		defer term.Restore(fd, state)
		read = func() ([]byte, error) { return term.ReadPassword(fd) }
	}
	if _, err := io.WriteString(w, question); err != nil {
		return "", err
	}
	defer io.WriteString(w, "\n")
	var line []byte
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return strings.TrimSuffix(string(line), "\r"), err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// readLine reads byte by byte, so that later questions get the following lines.
func readLine(r io.Reader) (line []byte, err error) {
	for b := make([]byte, 1); len(line) < maxSecret; line = append(line, b[0]) {
		if _, err := io.ReadFull(r, b); err == io.EOF || err == nil && b[0] == '\n' {
			return line, nil
		} else if err != nil {
			return nil, err
		}
	}
	return nil, errors.New("the line is too long")
}
