// Package textfile reads text that people save with editors and shells.
//
// On Windows these often begin UTF-8 with a byte-order mark, or write UTF-16. Every reader of such a
// file goes through this package, which drops the mark and refuses other encodings by name.
package textfile

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
)

const mark = "\xef\xbb\xbf"

// ErrEncoding means that a text has two or four bytes for each character.
var ErrEncoding = errors.New("the text is in UTF-16 or UTF-32: save it as UTF-8")

// Clean returns a text without its byte-order mark, or ErrEncoding. The result is a part of text.
func Clean(text []byte) ([]byte, error) {
	for _, wide := range []string{"\xff\xfe", "\xfe\xff", "\x00\x00\xfe\xff"} {
		if bytes.HasPrefix(text, []byte(wide)) {
			return nil, ErrEncoding
		}
	}
	// Without a mark, every second byte of UTF-16 is zero, because all formats begin with ASCII.
	if len(text) >= 4 && (text[0] == 0) != (text[1] == 0) && (text[0]|text[2] == 0 || text[1]|text[3] == 0) {
		return nil, ErrEncoding
	}
	return bytes.TrimPrefix(text, []byte(mark)), nil
}

// Skip is Clean for a stream. It consumes a byte-order mark, and returns its size.
func Skip(r *bufio.Reader) (int, error) {
	start, err := r.Peek(4)
	if err != nil && err != io.EOF {
		return 0, err
	}
	rest, err := Clean(start)
	if err != nil {
		return 0, err
	}
	return r.Discard(len(start) - len(rest))
}

// Open is os.Open followed by Skip. An error names the file.
func Open(path string) (io.ReadCloser, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	text := bufio.NewReader(f)
	if _, err := Skip(text); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{text, f}, nil
}

// Read is os.ReadFile followed by Clean. An error names the file.
func Read(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if text, err = Clean(text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// KeyPair is tls.LoadX509KeyPair with Read. A mark would hide the first PEM block of a file.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
