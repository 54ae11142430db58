package kafka

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed/sinkuri"
)

// oauthConfig has the options of sasl=oauthbearer. Either token or loginURL is set.
//
// changefeed.ListedURI hides options with "token" or "auth" in their names, unless they name a file
// or a variable. Tools connect with the listed URI, so the token endpoint's option is login-url.
type oauthConfig struct {
	token sinkuri.Secret

	loginURL, loginCA string
	clientID          string
	clientSecret      sinkuri.Secret
	scope, audience   string

	extensions map[string]string
}

// The syntax of SASL extensions, from RFC 7628, section 3.1.
var (
	extensionName  = regexp.MustCompile(`^[A-Za-z]+$`)
	extensionValue = regexp.MustCompile(`^[ -~]+$`)
)

// takeOAuth reads the options of OAUTHBEARER, and records their errors in o. It returns nil for
// other mechanisms.
func takeOAuth(o *sinkuri.Options, mechanism string) *oauthConfig {
	c := &oauthConfig{token: o.Secret("token"), loginURL: o.Text("login-url"), loginCA: o.Text("login-ca"),
		clientID: o.Text("client-id"), clientSecret: o.Secret("client-secret"), scope: o.Text("scope"),
		audience: o.Text("audience"), extensions: o.Family("extension.")}
	client := c.loginURL+c.loginCA+c.clientID+c.scope+c.audience != "" || c.clientSecret.Given()
	switch {
	case mechanism != saslOAuth:
		if client || c.token.Given() || len(c.extensions) > 0 {
			o.Fail("options token-…, login-…, client-…, scope, audience and extension.… need sasl=%s", saslOAuth)
		}
		return nil
	case client && c.token.Given():
		o.Fail("options login-…, client-…, scope and audience have no effect with token-file or token-env")
	case c.token.Given():
	case c.loginURL == "" || c.clientID == "" || !c.clientSecret.Given():
		o.Fail("sasl=%s needs token-file=FILE, or login-url=URL with client-id=ID and client-secret-file=FILE",
			saslOAuth)
	default:
		c.checkLoginURL(o)
	}
	for name, value := range c.extensions {
		if name == "auth" || !extensionName.MatchString(name) || !extensionValue.MatchString(value) {
			o.Fail("option %.40q: want a name of letters other than auth, and a value in printable ASCII",
				"extension."+name)
		}
	}
	return c
}

// secretParameter finds a parameter of a query that is named like a secret.
var secretParameter = regexp.MustCompile(`(?i)(pass|pwd|secret|key|assertion|credential|signature)[^=&]*=`)

// checkLoginURL doesn't show a wrong URL, because it may contain a secret.
func (c *oauthConfig) checkLoginURL(o *sinkuri.Options) {
	switch u, err := url.Parse(c.loginURL); {
	case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http":
		o.Fail("option login-url: want the token endpoint, as https://HOST/PATH")
	case u.User != nil || secretParameter.MatchString(u.Query().Encode()) || u.Fragment != "":
		o.Fail("option login-url: want no login, fragment or secret parameter, because the URI isn't kept secret")
	case c.loginCA != "" && u.Scheme != "https":
		o.Fail("option login-ca needs a login-url with https")
	}
}

// readToken returns the present content of token-file or token-env.
func (c *oauthConfig) readToken() (string, error) {
	token, err := c.token.Read()
	if token = strings.TrimSpace(token); err == nil && !tokenSyntax.MatchString(token) {
		err = errTokenSyntax
	}
	if err != nil {
		return "", fmt.Errorf("kafka: option token-file or token-env: %w", err)
	}
	return token, nil
}

// readClientSecret returns the present content of client-secret-file or client-secret-env.
func (c *oauthConfig) readClientSecret() (string, error) {
	secret, err := c.clientSecret.Read()
	if err != nil {
		return "", fmt.Errorf("kafka: option client-secret-file or client-secret-env: %w", err)
	}
	return secret, nil
}
