package kafka

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
)

const (
	tokenTimeout = 5 * time.Second
	// tokenPause is the least time between two requests while the endpoint fails, or while brokers
	// refuse its tokens. Otherwise each partition would ask on its own.
	tokenPause = time.Second
	// assumedLifetime is that of a token for which the endpoint names none.
	assumedLifetime = time.Minute

	actionToken = "check login-url, login-ca, client-id, the client's secret, scope and audience in the URI, " +
		"and that this machine reaches the token endpoint"
)

// tokenError says that the token endpoint issued no token. It doesn't wrap its cause, which would
// be judged as a broker's error.
type tokenError struct {
	url, cause string
	temporary  bool
}

func (e *tokenError) Error() string { return fmt.Sprintf("no token from %s: %s", e.url, e.cause) }

// tokenCache gets tokens by OAuth's client credentials grant (RFC 6749, section 4.4), and shares each
// among connections. Its methods may be called from any goroutine.
type tokenCache struct {
	config  *oauthConfig
	client  *http.Client
	refused atomic.Bool // a broker has refused a login since the last request

	// lock guards the other fields. It is a channel, so that a caller can give up waiting.
	lock                  chan struct{}
	token                 string
	err                   error // of the last request
	asked, renew, expires time.Time
}

func newTokenCache(c *oauthConfig) (*tokenCache, error) {
	secure, err := sinkuri.TLS{On: true, CA: c.loginCA}.Config()
	if err != nil {
		return nil, fmt.Errorf("kafka: login-ca: %w", err)
	}
	return &tokenCache{config: c, client: direct.Foreign(secure), lock: make(chan struct{}, 1)}, nil
}

// get returns a token, and renews it after half of its lifetime. While the endpoint fails, the old
// token serves until it expires.
func (t *tokenCache) get(ctx context.Context) (string, error) {
	select {
	case t.lock <- struct{}{}:
		defer func() { <-t.lock }()
	case <-ctx.Done():
		return "", t.failure(ctx.Err(), "")
	}
	if !time.Now().Before(t.renew) || t.refused.Load() && time.Since(t.asked) >= tokenPause {
		t.renewLocked(ctx)
	}
	if t.err != nil && !time.Now().Before(t.expires) {
		return "", t.err
	}
	return t.token, nil
}

func (t *tokenCache) renewLocked(ctx context.Context) {
	token, err := t.request(ctx)
	t.refused.Store(false)
	if t.asked, t.err = time.Now(), err; err != nil {
		t.renew = t.asked.Add(max(t.expires.Sub(t.asked)/2, tokenPause))
		return
	}
	if t.token, t.expires = token.AccessToken, token.Expiry; t.expires.IsZero() {
		t.expires = t.asked.Add(assumedLifetime)
	}
	t.renew = t.asked.Add(t.expires.Sub(t.asked) / 2)
}

// request reads the client's secret and asks the endpoint.
func (t *tokenCache) request(ctx context.Context) (*oauth2.Token, error) {
	c := t.config
	secret, err := c.readClientSecret()
	if err != nil {
		return nil, err
	}
	grant := clientcredentials.Config{ClientID: c.clientID, ClientSecret: secret, TokenURL: c.loginURL,
		Scopes: strings.Fields(c.scope)}
	if c.audience != "" {
		grant.EndpointParams = url.Values{"audience": {c.audience}}
	}
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, oauth2.HTTPClient, t.client), tokenTimeout)
	defer cancel()
	defer t.client.CloseIdleConnections()
	token, err := grant.Token(ctx)
	if err != nil {
		return nil, t.failure(err, secret)
	}
	if token.Type() != "Bearer" { // RFC 6749, section 7.1
		return nil, &tokenError{url: c.loginURL, cause: fmt.Sprintf("token_type %.40q: want Bearer", token.TokenType)}
	}
	if !tokenSyntax.MatchString(token.AccessToken) {
		return nil, &tokenError{url: c.loginURL, cause: "its access_token isn't a bearer token"}
	}
	return token, nil
}

// failure describes a request's error. Of the answer's body it shows only the code and the description, without the
// client's secret.
func (t *tokenCache) failure(err error, secret string) error {
	e := &tokenError{url: t.config.loginURL, cause: err.Error(), temporary: errors.Is(err, context.DeadlineExceeded)}
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		status := refusal.Response.StatusCode
		e.cause = strings.TrimSpace(fmt.Sprintf("HTTP status %d %.40s", status, refusal.ErrorCode))
		if why := refusal.ErrorDescription; why != "" {
			basic := url.QueryEscape(t.config.clientID) + ":" + url.QueryEscape(secret)
			for _, form := range []string{base64.StdEncoding.EncodeToString([]byte(basic)), url.QueryEscape(secret), secret} {
				why = strings.ReplaceAll(why, form, "…")
			}
			e.cause += fmt.Sprintf(": %.300q", why)
		}
		e.temporary = status >= http.StatusInternalServerError || status == http.StatusTooManyRequests
	} else if transport, ok := errors.AsType[*url.Error](err); ok {
		_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
		e.cause, e.temporary = transport.Err.Error(), !untrusted
	}
	return e
}
