package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/url"

	"github.com/minio/minio-go/v7"
)

// Error is the failure of a request. Depending on the reason, it wraps fs.ErrNotExist, fs.ErrExist
// or fs.ErrPermission.
type Error struct {
	// Do, At and Why say what failed: write, s3://bucket/name, and the server's reason.
	Do  string
	At  Location
	Why string
	// Final says that the same request will fail again until somebody changes something: the
	// bucket's name or region, the credentials, their permissions, or the object's storage class.
	Final bool
	Err   error
}

func (e *Error) Error() string { return fmt.Sprintf("%s %s: %s", e.Do, e.At, e.Why) }
func (e *Error) Unwrap() error { return e.Err }

// explain puts a failure into words. ctx is the operation's.
func (b *Bucket) explain(ctx context.Context, err error, do, name string) error {
	if err == nil {
		return nil
	}
	err = orSilence(ctx, err)
	e := &Error{Do: do, At: b.at.Join(name), Why: err.Error(), Err: err}
	if name == "" {
		e.At = b.at
	}
	if login, ok := errors.AsType[*loginError](err); ok {
		e.Why, e.Final = login.Error(), login.kind != loginUnavailable
		return e
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		e.Why = fmt.Sprintf("no answer from %s: %v", b.client.EndpointURL(), failed.Err) // without the query
	}
	if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		e.Why = fmt.Sprintf("the certificate of %s isn't trusted: %v: for a private authority, let %s name the file with its certificate", b.client.EndpointURL(), refused.Err, bundleVariable)
	}
	answer, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return e
	}
	if why := b.endpoint.wrongRegion(&answer); why != "" {
		e.Why, e.Final = why, true
		return e
	}
	e.Why = fmt.Sprintf("%s (%s)", answer.Error(), answer.Code)
	switch answer.Code {
	case minio.NoSuchKey:
		e.Why, e.Err = "there is no such object", fs.ErrNotExist
	case minio.PreconditionFailed, "ConditionalRequestConflict":
		e.Err = fs.ErrExist
	case "InvalidObjectState":
		e.Why, e.Final = "the object is in cold storage, such as Glacier: restore it there first", true
	case minio.NoSuchBucket:
		e.Why, e.Final = "there is no bucket "+b.at.Bucket, true
	case minio.AccessDenied, "AllAccessDisabled":
		b.login.noteRefusal()
		e.Why, e.Final, e.Err = "the credentials have no permission for that", true, fs.ErrPermission
		if do == "write" && b.sse == nil {
			e.Why += ", or the bucket demands the option sse"
		}
		e.Why += reasonOf(&answer)
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken":
		b.login.noteRefusal()
		e.Why, e.Final = fmt.Sprintf("the server refuses the credentials (%s)%s", answer.Code, reasonOf(&answer)), true
	}
	return e
}

// reasonOf returns the server's own words for the end of a message. They may name a missing right.
func reasonOf(answer *minio.ErrorResponse) string {
	if answer.Message == "" {
		return ""
	}
	return fmt.Sprintf("; the server says %.600q", answer.Message)
}
