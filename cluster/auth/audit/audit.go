// Package audit writes the audit log: one line of JSON for each change of the cluster, with who made it,
// from where, and what it was.
//
// Invariants:
//  1. An entry is one line of bounded length, whatever its text holds.
//  2. No line has a password, a token, or a URI's credentials (redact.go).
//  3. Only the process's user can read the files. There are at most four, of 16 MiB each.
//  4. Refused requests add short lines at a bounded rate (quota.go).
//
// Record syncs each line before it returns. It opens the file each time, so other programs may move the
// file away.
package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	maxFileBytes = 16 << 20
	olderFiles   = 3 // FILE.1 is the newest of them
)

// Entry is one change. The JSON names are those in the file.
type Entry struct {
	// Who is the author: a role with the certificate's name, a namespace's user, or a user of a machine.
	Who string `json:"who"`
	// From is the author's address or host name.
	From string `json:"from"`
	// What is the route, method or command, as in "POST /cluster/namespace/create" or "ACL SETUSER".
	What string `json:"what"`
	// Details are the arguments. Record hides the values whose names contain "password", "secret" or
	// "token", and the secret parts of URIs. The caller has to leave out all other secrets.
	Details map[string]string `json:"details,omitempty"`
	// Error says why the change failed; "" if it was made.
	Error string `json:"error,omitempty"`
}

// Log is an audit log. Its methods may be called from any goroutine.
type Log struct {
	stream   io.Writer // nil for a file
	path     string
	maxBytes int64
	log      func(msg string, args ...any)
	mu       sync.Mutex // held while a line is written
	quota    quota
}

// Open creates the file and its directory if they are missing, and returns an error if it can't be
// written. log gets the lines that can't be written later.
func Open(path string, log func(msg string, args ...any)) (*Log, error) {
	l := &Log{path: path, maxBytes: maxFileBytes, log: log}
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = l.append(nil)
	}
	if err != nil {
		return nil, fmt.Errorf("audit log: %w", err)
	}
	return l, nil
}

// NewStream returns a log that writes its lines to w, for a process without a directory of its own.
func NewStream(w io.Writer) *Log { return &Log{stream: w} }

// Record adds a line for each entry, with the present time. If that fails, the lines go to the process's log: a
// full disk must not stop the change that relieves it. A nil Log records nothing.
func (l *Log) Record(entries ...Entry) { l.write(entries, wholeEntry, 0) }

func (l *Log) write(entries []Entry, most bounds, omitted int) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var line bytes.Buffer
	out := json.NewEncoder(&line)
	out.SetEscapeHTML(false)
	for _, e := range entries {
		_ = out.Encode(struct { // strings always encode
			Time string `json:"time"`
			Entry
			Omitted int `json:"omitted,omitempty"`
		}{time.Now().UTC().Format("2006-01-02T15:04:05.000Z"), e.redacted(most), omitted})
	}
	if l.stream != nil {
		_, _ = l.stream.Write(line.Bytes()) // the process's log goes there too, so it can't take the line
		return
	}
	if err := errors.Join(l.maybeRotate(line.Len()), l.append(line.Bytes())); err != nil {
		l.log("the audit log can't be written", "error", err, "line", line.String())
	}
}

func (l *Log) append(line []byte) error {
	f, err := os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(line); err == nil && len(line) > 0 {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// maybeRotate moves the file away if it has no room for a line of this size.
func (l *Log) maybeRotate(size int) error {
	if info, err := os.Stat(l.path); err != nil || info.Size()+int64(size) <= l.maxBytes {
		return nil // append reports a file that it can't create
	}
	for n := olderFiles; n > 0; n-- {
		from := l.path
		if n > 1 {
			from = fmt.Sprintf("%s.%d", l.path, n-1)
		}
		if err := os.Rename(from, fmt.Sprintf("%s.%d", l.path, n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
