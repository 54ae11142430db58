package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
)

// tokenSyntax is b64token of RFC 6750, section 2.1.
var tokenSyntax = regexp.MustCompile(`^[A-Za-z0-9._~+/-]+=*$`)

var errTokenSyntax = errors.New(`want only the token, on one line, without quotes or the word "Bearer"`)

// bearer is the SASL mechanism OAUTHBEARER (RFC 7628), which kafka-go lacks.
type bearer struct {
	token      string
	extensions map[string]string
}

func (bearer) Name() string { return "OAUTHBEARER" }

func (b bearer) Start(context.Context) (sasl.StateMachine, []byte, error) {
	first := []byte("n,,\x01auth=Bearer " + b.token + "\x01")
	for _, name := range slices.Sorted(maps.Keys(b.extensions)) {
		first = fmt.Appendf(first, "%s=%s\x01", name, b.extensions[name])
	}
	return b, append(first, 1), nil
}

// Next takes the broker's answer, which is empty unless it refuses the token. The client has to acknowledge a refusal
// (section 3.2.3), so that comes with a response.
func (bearer) Next(_ context.Context, answer []byte) (done bool, response []byte, err error) {
	if len(answer) > 0 {
		return false, []byte{1}, fmt.Errorf("%w: the token has expired or is invalid: %.200s",
			kafkago.SASLAuthenticationFailed, answer)
	}
	return true, nil, nil
}
