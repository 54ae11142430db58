package direct

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/textfile"
)

// The environment variables with the fields of Settings.
const (
	CertEnv   = "ZANKV_TLS_CERT"
	KeyEnv    = "ZANKV_TLS_KEY"
	CAEnv     = "ZANKV_TLS_CA"
	ExceptEnv = "ZANKV_TLS_EXCEPT"
	TokenEnv  = "ZANKV_OPERATOR_TOKEN"
)

// Settings say how a program proves itself to clusters. All but Token are lists, separated by commas. A
// place is a host, a host:port, or a network such as 10.1.0.0/16.
type Settings struct {
	// Cert, Key and CA name PEM files. A program that talks to several clusters may have a certificate
	// and a key for each, with one file of authorities for all or one for each. CA alone gives TLS
	// without a certificate.
	Cert, Key, CA string
	// Except names the places that are reached without TLS.
	Except string
	// TokenFile names the file with the operator's token. Elements of the form PLACE=FILE give other
	// clusters their own.
	TokenFile string
	// Token is the operator's token, for the places that TokenFile has none for.
	Token string
}

// Environment returns the settings in the environment.
func Environment() Settings {
	return Settings{
		Cert: os.Getenv(CertEnv), Key: os.Getenv(KeyEnv), CA: os.Getenv(CAEnv), Except: os.Getenv(ExceptEnv),
		Token: os.Getenv(TokenEnv),
	}
}

// Credentials are loaded Settings. The zero value stands for clear text and no token. Certificates and
// authorities are read again when their files change. The methods may be called from any goroutine.
type Credentials struct {
	ring   secure.Ring
	plain  func(address string) bool
	tokens map[place]string
	token  string // for other places
}

// Load reads the files.
func (s Settings) Load() (*Credentials, error) {
	c := &Credentials{}
	var except []place
	for _, text := range split(s.Except) {
		p, err := parsePlace(text)
		if err != nil {
			return nil, fmt.Errorf("exceptions from TLS: %w", err)
		}
		except = append(except, p)
	}
	c.plain = func(address string) bool { return narrowest(except, address) != place{} }
	if err := c.loadKeys(split(s.Cert), split(s.Key), split(s.CA)); err != nil {
		return nil, err
	}
	if err := c.loadTokens(s); err != nil {
		return nil, fmt.Errorf("operator's token: %w", err)
	}
	return c, nil
}

func split(list string) (all []string) {
	for part := range strings.SplitSeq(list, ",") {
		if part = strings.TrimSpace(part); part != "" {
			all = append(all, part)
		}
	}
	return all
}

func (c *Credentials) loadKeys(certs, keys, authorities []string) error {
	switch {
	case len(certs) != len(keys):
		return fmt.Errorf("TLS: got %d certificates and %d keys: give a --tls-key (%s) for each --tls-cert (%s)",
			len(certs), len(keys), KeyEnv, CertEnv)
	case len(certs) > 0 && len(authorities) != 1 && len(authorities) != len(certs):
		return fmt.Errorf("TLS: got %d certificates and %d files of authorities: give one in --tls-ca (%s), "+
			"or one for each certificate", len(certs), len(authorities), CAEnv)
	}
	for i := range max(len(certs), len(authorities)) {
		files := secure.Files{CA: authorities[min(i, len(authorities)-1)]}
		if len(certs) > 0 {
			files.Cert, files.Key = certs[i], keys[i]
		}
		k, err := secure.Load(files)
		if err != nil {
			return err
		}
		c.ring = append(c.ring, k)
	}
	return nil
}

func (c *Credentials) loadTokens(s Settings) (err error) {
	if c.token = strings.TrimSpace(s.Token); !printable(c.token) {
		return errors.New(TokenEnv + " holds other characters than printable ASCII")
	}
	c.tokens = map[place]string{}
	for _, file := range split(s.TokenFile) {
		var p place
		if where, rest, ok := strings.Cut(file, "="); ok {
			if p, err = parsePlace(where); err != nil {
				return err
			}
			file = rest
		}
		text, err := textfile.Read(file)
		if err != nil {
			return err
		}
		line, _, _ := strings.Cut(string(text), "\n")
		if line = strings.TrimSpace(line); line == "" || !printable(line) {
			return fmt.Errorf("%s: want a token of printable ASCII on the first line", file)
		}
		if _, twice := c.tokens[p]; twice {
			return errors.New("two files are for the same nodes: write PLACE=FILE, as in 10.1.0.0/16=dc-b.token")
		}
		c.tokens[p] = line
	}
	if general, ok := c.tokens[place{}]; ok {
		c.token = general
	}
	return nil
}

// printable reports whether a text may stand in a header.
func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

// Keys returns the first certificate with its authorities, or nil if there are none.
func (c *Credentials) Keys() *secure.Keys {
	if len(c.ring) == 0 {
		return nil
	}
	return c.ring[0]
}

// TLS reports whether connections to an address use TLS.
func (c *Credentials) TLS(address string) bool { return len(c.ring) > 0 && !c.plain(address) }

type contextKey struct{}

// Context returns a context whose calls and requests use c, unless their client has credentials or a
// Dial of its own. A client keeps its connections, so all its calls must bring the same credentials.
func (c *Credentials) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, c)
}

// environment caches the credentials of the environment, because readers of feeds make many clients.
var environment atomic.Pointer[cached]

type cached struct {
	settings    Settings
	credentials *Credentials
}

// CredentialsOf returns the credentials of a context, or else those of the environment.
func CredentialsOf(ctx context.Context) (*Credentials, error) {
	if c, ok := ctx.Value(contextKey{}).(*Credentials); ok {
		return c, nil
	}
	s := Environment()
	if last := environment.Load(); last != nil && last.settings == s {
		return last.credentials, nil
	}
	c, err := s.Load()
	if err == nil {
		environment.Store(&cached{s, c})
	}
	return c, err
}
