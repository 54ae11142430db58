package processes

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v4"
)

const (
	oauthBearer  = "OAUTHBEARER"
	oauthPackage = "org.apache.kafka.common.security.oauthbearer."
	// The issuer's only client, and the audience that brokers expect.
	issuerClient, issuerAudience = "zankv", "kafka"
	// ClientSecret is the secret of an Issuer's only client.
	ClientSecret = "open-sesame"
)

// Issuer is an OAuth token endpoint on the loopback interface. It issues signed JWTs.
type Issuer struct {
	// Down makes the endpoint answer with status 503.
	Down atomic.Bool

	server   *httptest.Server
	dir      string
	key      *rsa.PrivateKey
	lifetime time.Duration
}

// StartIssuer starts an endpoint whose tokens have the given lifetime, and writes its files into dir.
func StartIssuer(dir string, lifetime time.Duration) (*Issuer, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	i := &Issuer{dir: dir, key: key, lifetime: lifetime}
	i.server = httptest.NewTLSServer(http.HandlerFunc(i.serve))
	for name, content := range map[string][]byte{
		"secret": []byte(ClientSecret + "\n"),
		"ca":     pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.server.Certificate().Raw}),
		"keys": fmt.Appendf(nil, `{"keys":[{"kty":"RSA","e":"AQAB","n":%q}]}`,
			base64.RawURLEncoding.EncodeToString(key.N.Bytes())),
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	if err != nil {
		i.Close()
		return nil, err
	}
	return i, nil
}

// Close stops the endpoint.
func (i *Issuer) Close() { i.server.Close() }

// Options returns the options of a kafka:// URI that logs in with the client's credentials.
func (i *Issuer) Options() string {
	return fmt.Sprintf("sasl=oauthbearer&login-url=%s/token&client-id=%s&audience=%s&login-ca=%s/ca"+
		"&client-secret-file=%[4]s/secret", i.server.URL, issuerClient, issuerAudience, i.dir)
}

// Token returns a token that is valid for lifetime, and for up to a second more.
func (i *Issuer) Token(lifetime time.Duration) (string, error) {
	now := time.Now()
	return jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{"sub": issuerClient, "aud": issuerAudience,
		"iat": now.Unix(), "exp": now.Add(lifetime).Unix() + 1}).SignedString(i.key)
}

func (i *Issuer) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	client, secret, _ := r.BasicAuth()
	switch token, err := i.Token(i.lifetime); {
	case err != nil || i.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case client != issuerClient || secret != ClientSecret || r.PostFormValue("audience") != issuerAudience:
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"error":"invalid_client"}`)
	default:
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer","expires_in":%.0f}`, token, i.lifetime.Seconds())
	}
}

func (i *Issuer) keysURL() string { return "file:" + filepath.Join(i.dir, "keys") }

// kafka returns the settings of a broker that checks the tokens, and ends a session with its token.
func (i *Issuer) kafka() map[string]string {
	return map[string]string{
		"listener.name.client.oauthbearer.sasl.server.callback.handler.class": oauthPackage +
			"OAuthBearerValidatorCallbackHandler",
		"sasl.oauthbearer.jwks.endpoint.url":   i.keysURL(),
		"sasl.oauthbearer.expected.audience":   issuerAudience,
		"sasl.oauthbearer.jwt.validator.class": oauthPackage + "BrokerJwtValidator",
		"connections.max.reauth.ms":            "3600000",
	}
}
