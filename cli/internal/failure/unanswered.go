package failure

import (
	"context"
	"errors"
	"io"

	"github.com/zankv/zankv/cdc/feed"
)

// errUnanswered means that none of the nodes that could have answered did.
var errUnanswered = errors.New("nobody answered")

// Unanswered marks err as the failure to reach any node of --nodes. The text stays the same.
func Unanswered(err error) error { return unanswered{err} }

type unanswered struct{ error }

func (unanswered) Is(target error) bool { return target == errUnanswered }
func (u unanswered) Unwrap() error      { return u.error }

// Unserved wraps the error with which a feed.Reader gives up because no replica serves. These are all
// errors but a *feed.Error, io.EOF and the context's.
func Unserved(err error) error {
	if _, ok := errors.AsType[*feed.Error](err); ok || errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return Unanswered(err)
}
