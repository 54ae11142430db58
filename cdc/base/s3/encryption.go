package s3

import (
	"errors"
	"fmt"
	"strings"

	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// The values of the option sse, as the AWS CLI spells them.
const (
	sseS3  = "AES256"
	sseKMS = "aws:kms"
)

// encryption returns the server-side encryption of writes, or nil. Reads must not ask for any.
func (l *Location) encryption() (encrypt.ServerSide, error) {
	switch {
	case strings.ContainsFunc(l.KMSKey, func(r rune) bool { return r <= ' ' || r > '~' }):
		return nil, fmt.Errorf("sse-kms-key-id=%.80q: want a key's id, alias or ARN", l.KMSKey)
	case l.SSE == sseKMS:
		return encrypt.NewSSEKMS(l.KMSKey, nil)
	case l.KMSKey != "":
		return nil, errors.New("sse-kms-key-id needs sse=" + sseKMS)
	case l.SSE == sseS3:
		return encrypt.NewSSE(), nil
	case l.SSE != "":
		return nil, fmt.Errorf("sse=%.40q: want %s or %s", l.SSE, sseS3, sseKMS)
	}
	return nil, nil
}
