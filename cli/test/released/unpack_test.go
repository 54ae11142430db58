package released

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

// unpack extracts an archive. The zstd program decompresses it: a cluster's preallocated logs are
// 250 MB of zeros, and in this process the race detector would watch each byte being written.
func unpack(archive, dir string) error {
	zstd := exec.Command("zstd", "--decompress", "--stdout", archive)
	zstd.Stderr = os.Stderr
	plain, err := zstd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := zstd.Start(); err != nil {
		return err
	}
	err = extract(tar.NewReader(plain), dir)
	_, unread := io.Copy(io.Discard, plain) // zstd ends only when all is read
	if err = errors.Join(err, unread, zstd.Wait()); err != nil {
		return fmt.Errorf("%s: %w", archive, err)
	}
	return nil
}

// extract writes the files to dir, and leaves holes where a file has zeros.
func extract(files *tar.Reader, dir string) error {
	for {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		path := filepath.Join(dir, filepath.FromSlash(header.Name))
		if header.FileInfo().IsDir() {
			err = os.MkdirAll(path, 0o755)
		} else {
			err = writeSparse(path, header.Size, files)
		}
		if err != nil {
			return err
		}
	}
}

func writeSparse(path string, size int64, from io.Reader) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	block, zeros := make([]byte, 64<<10), make([]byte, 64<<10)
	for at := int64(0); at < size; {
		n, err := io.ReadFull(from, block[:min(size-at, int64(len(block)))])
		if err != nil {
			return err
		}
		if !bytes.Equal(block[:n], zeros[:n]) {
			if _, err := f.WriteAt(block[:n], at); err != nil {
				return err
			}
		}
		at += int64(n)
	}
	return f.Truncate(size)
}
