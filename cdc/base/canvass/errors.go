package canvass

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/status"
)

// Failure is the error of a call to an address. It prints the process's own message.
type Failure struct {
	Address string
	Err     error
}

func (e *Failure) Error() string {
	if st, ok := status.FromError(e.Err); ok {
		return fmt.Sprintf("%s: %s (%s)", e.Address, st.Message(), st.Code())
	}
	return fmt.Sprintf("%s: %v", e.Address, e.Err)
}

// Unwrap returns the call's error.
func (e *Failure) Unwrap() error { return e.Err }

// Unanswered has the errors of the addresses that were asked in vain, in that order. It is never empty.
type Unanswered []*Failure

func (u Unanswered) Error() string { return errors.Join(u.Unwrap()...).Error() }

// Unwrap returns the calls' errors.
func (u Unanswered) Unwrap() []error {
	all := make([]error, len(u))
	for i, e := range u {
		all[i] = e
	}
	return all
}
