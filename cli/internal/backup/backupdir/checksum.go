package backupdir

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/s3"
)

// checksum compares a file with its size and SHA-256 in the manifest.
func (b *Backup) checksum(name, want string, size int64) error {
	f, err := b.open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	path := s3.Join(b.Dir, name)
	length, err := f.Size()
	if err != nil {
		return err
	}
	if length != size {
		return &backupfmt.Error{File: path, Offset: min(size, length), Err: fmt.Errorf("%w: it has %d bytes, but %d according to the manifest", backupfmt.ErrCorrupt, length, size)}
	}
	h := sha256.New()
	if _, err := io.CopyBuffer(h, f, make([]byte, 256<<10)); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != want {
		return fmt.Errorf("%s: %w: its SHA-256 is %s, but %s according to the manifest", path, backupfmt.ErrCorrupt, got, want)
	}
	return nil
}
