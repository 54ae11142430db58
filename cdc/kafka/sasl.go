package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/saslauthenticate"
	"github.com/segmentio/kafka-go/protocol/saslhandshake"
	"github.com/segmentio/kafka-go/sasl"
)

// authError is a failed authentication of us or of the broker.
type authError struct{ err error }

func (e *authError) Error() string { return e.err.Error() }
func (e *authError) Unwrap() error { return e.err }

// login supplies the credentials of each new connection. The zero login has none.
type login struct {
	SASL
	oauth  *oauthConfig // nil without OAUTHBEARER
	tokens *tokenCache  // nil without a token endpoint
}

func newLogin(c *Config) (l login, err error) {
	l = login{SASL: c.SASL, oauth: c.oauth}
	if c.oauth != nil && c.oauth.loginURL != "" {
		l.tokens, err = newTokenCache(c.oauth)
	}
	return l, err
}

// checkSecret returns an error if the password, the token or the client's secret can't be read.
func (l *login) checkSecret() (err error) {
	switch {
	case l.tokens != nil:
		_, err = l.oauth.readClientSecret()
	case l.oauth != nil:
		_, err = l.oauth.readToken()
	default:
		_, err = l.mechanism()
	}
	return err
}

// credentials returns the mechanism with the present password or token, or nil without SASL.
func (l *login) credentials(ctx context.Context) (_ sasl.Mechanism, err error) {
	if l.oauth == nil {
		return l.mechanism()
	}
	b := bearer{extensions: l.oauth.extensions}
	if l.tokens != nil {
		b.token, err = l.tokens.get(ctx)
	} else {
		b.token, err = l.oauth.readToken()
	}
	return b, err
}

// authenticate logs a connection in with the result of credentials.
func (l *login) authenticate(ctx context.Context, c *conn, m sasl.Mechanism) error {
	if m == nil {
		return nil
	}
	err := c.dialogue(ctx, m)
	_, refused := errors.AsType[kafkago.Error](err)
	if err == nil || !refused && ctx.Err() != nil {
		return err
	}
	if refused && l.tokens != nil {
		l.tokens.refused.Store(true)
	}
	if l.User == "" {
		return &authError{fmt.Errorf("SASL %s: %w", m.Name(), err)}
	}
	return &authError{fmt.Errorf("SASL %s as user %s: %w", m.Name(), l.User, err)}
}

// longestSession bounds a session's lifetime, so that it fits into a time.Duration.
const longestSession = 24 * time.Hour

func (c *conn) dialogue(ctx context.Context, m sasl.Mechanism) error {
	answer, err := c.roundTrip(ctx, &saslhandshake.Request{Mechanism: m.Name()})
	if err != nil {
		return err
	}
	if r := answer.(*saslhandshake.Response); r.ErrorCode != 0 {
		return fmt.Errorf("%w (it has %v)", code(r.ErrorCode), r.Mechanisms)
	}
	session, data, err := m.Start(ctx)
	for done := false; err == nil && !done; {
		if answer, err = c.roundTrip(ctx, &saslauthenticate.Request{AuthBytes: data}); err != nil {
			return err
		}
		r := answer.(*saslauthenticate.Response)
		if r.ErrorCode != 0 {
			return fmt.Errorf("%w: %s", code(r.ErrorCode), r.ErrorMessage)
		}
		if ms := min(r.SessionLifetimeMs, longestSession.Milliseconds()); ms > 0 {
			c.retire = time.Now().Add(time.Duration(ms) * time.Millisecond * 3 / 4)
		}
		done, data, err = session.Next(ctx, r.AuthBytes)
	}
	if err != nil && len(data) > 0 { // the broker's last answer only repeats its refusal
		_, _ = c.roundTrip(ctx, &saslauthenticate.Request{AuthBytes: data})
	}
	return err
}
