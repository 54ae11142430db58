package s3

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
)

// ErrOverwrites says that a server lets Create replace an object. Two writers then overwrite each other.
var ErrOverwrites = errors.New("the server ignores If-None-Match, so two writers could overwrite each other")

// OverwritesRemedy tells the operator what to do about ErrOverwrites.
const OverwritesRemedy = "Use a server with conditional writes, or a newer release of this one."

// CheckCreate is Check for those who rely on Create. It also creates a small object twice, and returns
// ErrOverwrites if that succeeds. The object stays if the credentials don't allow removing it.
func (b *Bucket) CheckCreate(ctx context.Context) error {
	if err := b.Check(ctx); err != nil {
		return err
	}
	name := ".zankv-probe-" + rand.Text()
	if err := b.Create(ctx, name, []byte("1")); err != nil {
		return err
	}
	err := b.Create(ctx, name, []byte("2"))
	_ = b.Remove(ctx, name) // readers ignore it
	switch {
	case err == nil:
		return ErrOverwrites
	case errors.Is(err, fs.ErrExist):
		return nil
	}
	return err
}
