package kafka

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

const (
	oauthURI    = "kafka://127.0.0.1:1/t?sasl=oauthbearer&"
	oauthClient = "client-id=c&client-secret-env=KAFKA_CLIENT_SECRET&login-url="
)

func TestWrongOAuthOptions(t *testing.T) {
	for uri, want := range map[string]string{
		oauthURI: "needs token-file",
		oauthURI + "login-url=https://h&client-id=c":     "client-secret-file",
		oauthURI + "token=SESAME":                        "token-file=FILE",
		oauthURI + "client-secret=SESAME":                "client-secret-file=FILE",
		oauthURI + "token-file=/t&token-env=T":           "only one",
		oauthURI + "token-file=/t&scope=s":               "no effect",
		oauthURI + "token-file=/t&user=u":                "need sasl=plain",
		oauthURI + "token-file=/t&extension.auth=SESAME": "extension.auth",
		oauthURI + "token-file=/t&extension.a=%01":       "extension.a",
		oauthURI + oauthClient + "h/SESAME":              "https://HOST",
		oauthURI + oauthClient + "https://c:SESAME@h":    "no login",
		oauthURI + oauthClient + "https://h?key=SESAME":  "no login",
		oauthURI + oauthClient + "http://h&login-ca=/c":  "with https",
		"kafka://127.0.0.1:1/t?token-file=/t":            "need sasl=oauthbearer",
	} {
		for _, parse := range []func(string) (*Config, error){ParseURI, parseRawURI} {
			_, err := parse(uri)
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SESAME") {
				t.Errorf("%s: got %v, want %q", uri, err, want)
			}
		}
	}
}

// Tools and profiles take the URI from a list, so it must be complete there.
func TestOAuthOptionsAreListed(t *testing.T) {
	for _, options := range []string{"token-file=/t", oauthClient + "https://h/t&login-ca=/c&scope=s&audience=a"} {
		if got := changefeed.ListedURI(oauthURI + options); got != oauthURI+options {
			t.Errorf("%s is listed as %s", options, got)
		}
	}
}

func oauthLogin(t *testing.T, options string) *login {
	t.Helper()
	c, err := ParseURI(oauthURI + options)
	succeeds(t, err)
	l, err := newLogin(c)
	succeeds(t, err)
	return &l
}

func TestTokenFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	l := oauthLogin(t, "extension.pool=p-1&token-file="+file)
	for _, wrong := range []string{"", "Bearer SESAME", "SESAME\nmore", `{"access_token":"SESAME"}`} {
		succeeds(t, os.WriteFile(file, []byte(wrong), 0o600))
		if err := l.checkSecret(); err == nil || strings.Contains(err.Error(), "SESAME") {
			t.Errorf("%q: %v", wrong, err)
		}
	}
	succeeds(t, os.WriteFile(file, []byte("\ufeffa.b.c \r\n"), 0o600))
	m, err := l.credentials(t.Context())
	succeeds(t, err)
	if _, got, _ := m.Start(t.Context()); string(got) != "n,,\x01auth=Bearer a.b.c\x01pool=p-1\x01\x01" {
		t.Errorf("the first message is %q", got)
	}
}

// endpoint is a token endpoint without a network. Its tokens last for 100 s.
type endpoint struct {
	status, issued int
	kind           string
}

func (e *endpoint) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if w.WriteHeader(e.status); e.status == http.StatusOK && r.PostFormValue("scope") == "a b" {
		e.issued++
		fmt.Fprintf(w, `{"access_token":"token-%d","token_type":%q,"expires_in":100}`, e.issued, e.kind)
	} else {
		fmt.Fprint(w, `{"error":"no","error_description":"SESAME is wrong"}`)
	}
	return w.Result(), nil
}

func TestTokenRenewal(t *testing.T) {
	t.Setenv("KAFKA_CLIENT_SECRET", "SESAME")
	synctest.Test(t, func(t *testing.T) {
		tokens, server := oauthLogin(t, oauthClient+"http://127.0.0.1:1&scope=a+b").tokens, &endpoint{}
		tokens.client.Transport = server
		for _, step := range []struct {
			name            string
			seconds, status int
			refused         bool
			want            string
		}{
			{"first", 0, 200, false, "token-1"},
			{"young", 49, 200, false, "token-1"},
			{"half of the lifetime", 1, 200, false, "token-2"},
			{"refused at once", 0, 200, true, "token-2"},
			{"refused later", 1, 200, true, "token-3"},
			{"an outage", 99, 503, false, "token-3"},
			{"expired in the outage", 1, 503, false, `status 503 no: "… is wrong"; retry true`},
			{"a pause after a failure", 0, 200, false, `status 503 no: "… is wrong"; retry true`},
			{"a wrong secret", 1, 401, false, `status 401 no: "… is wrong"; retry false`},
			{"recovered", 1, 200, false, "token-4"},
		} {
			time.Sleep(time.Duration(step.seconds) * time.Second)
			server.status = step.status
			tokens.refused.Store(step.refused)
			var connections sync.WaitGroup
			for range 5 {
				connections.Go(func() {
					got, err := tokens.get(t.Context())
					if err != nil {
						got = fmt.Sprintf("%v; retry %t", err, judge(&authError{err}).retry)
					}
					if !strings.HasSuffix(got, step.want) {
						t.Errorf("%s: got %s, want %s", step.name, got, step.want)
					}
				})
			}
			connections.Wait()
		}
	})
}

func TestTokenTypes(t *testing.T) {
	t.Setenv("KAFKA_CLIENT_SECRET", "SESAME")
	for kind, usable := range map[string]bool{"Bearer": true, "bearer": true, "DPoP": false} {
		tokens := oauthLogin(t, oauthClient+"http://127.0.0.1:1/token%3Fp%3Dshop&scope=a+b").tokens
		tokens.client.Transport = &endpoint{status: http.StatusOK, kind: kind}
		if _, err := tokens.get(t.Context()); (err == nil) != usable {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestRefusalIsAcknowledged(t *testing.T) {
	_, response, err := bearer{}.Next(t.Context(), []byte(`{"status":"invalid_token"}`))
	if string(response) != "\x01" || !strings.Contains(fmt.Sprint(err), "invalid_token") {
		t.Errorf("got %q and %v", response, err)
	}
}
