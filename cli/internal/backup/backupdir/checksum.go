package backupdir

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/s3"
)

// CompareChecksums returns an error if a file of the backup differs from its entry in the manifest. It is
// for callers that read the records themselves; Check includes it.
func (b *Backup) CompareChecksums() error {
	for i := range b.Files {
		if err := b.checksums(&b.Files[i]); err != nil {
			return err
		}
	}
	return nil
}

// CompareFile is CompareChecksums for one ZANKV file. It returns nil if no manifest beside it names the file.
func CompareFile(path string) error {
	b, err := openFile(Split(path))
	if err != nil {
		return err
	}
	return b.CompareChecksums()
}

// checksums compares a ZANKV file and its facts file with their entry, if they have one.
func (b *Backup) checksums(f *File) error {
	if f.Entry == nil {
		return nil
	}
	if err := b.checksum(f.Name, f.Entry.SHA256, f.Entry.Bytes); err != nil {
		return err
	}
	return b.checksum(f.Facts, f.Entry.Facts.SHA256, f.Entry.Facts.Bytes)
}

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
