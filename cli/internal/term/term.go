// Package term talks to the person at a terminal: tables, numbers with units, progress lines and
// questions.
package term

import (
	"bufio"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Is reports whether a stream is a terminal.
func Is(stream any) bool {
	if filter, ok := stream.(interface{ Unwrap() io.Writer }); ok {
		return Is(filter.Unwrap())
	}
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	return err == nil
}

// Closed reports whether err says that the reader of the output has gone, as head does when it has
// enough lines.
func Closed(err error) bool {
	return errors.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrClosedPipe) || errors.Is(err, os.ErrClosed)
}

// Confirm asks a question on w and reports whether the answer read from r is y or yes. The end of r
// means no.
func Confirm(r io.Reader, w io.Writer, question string) (bool, error) {
	answer, err := Ask(r, w, question+" [y/N] ")
	switch strings.ToLower(answer) {
	case "y", "yes":
		return true, err
	}
	return false, err
}

// Ask prints a question on w, and returns the next line of r without the space around it. The end
// of r is an empty answer.
func Ask(r io.Reader, w io.Writer, question string) (string, error) {
	if _, err := io.WriteString(w, question); err != nil {
		return "", err
	}
	answer, err := bufio.NewReader(r).ReadString('\n')
	if err != nil && err != io.EOF {
		return "", err
	}
	return strings.TrimSpace(answer), nil
}

// Clear clears the terminal and moves the cursor to the top left.
const Clear = "\x1b[H\x1b[2J"

// Line moves the cursor to the beginning of the line and clears the line.
const Line = "\r\x1b[K"
