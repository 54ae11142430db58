// Package source talks to the Redis or Valkey servers that an import follows. It finds the masters, also after
// a failover, and reads their replication streams as a replica does.
//
// Errors that repeating can't cure are a *failure.Failure whose code isn't failure.Unavailable: see Final.
package source

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cli/internal/failure"
)

const (
	// askWithin bounds a question about a server's state, and a TLS handshake.
	askWithin = 3 * time.Second
	// silence is how long a server may send nothing. It is the default of Redis's repl-timeout.
	silence = time.Minute
)

// Login is a user and a password. Both may be empty.
type Login struct{ User, Password string }

// Config says how to reach the source. Login and TLS also apply to the servers that it names.
type Config struct {
	Address string
	Login
	TLS *tls.Config // nil for clear text
	// Network is direct.Network, because go-redis dials with a context of its own. It may be nil.
	Network direct.Dial
}

// dial connects to a server. Its certificate may name its own host, or the configured one.
func (c *Config) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.dialAs(ctx, address, address)
	if _, wrong := errors.AsType[x509.HostnameError](err); wrong && address != c.Address {
		return c.dialAs(ctx, address, c.Address)
	}
	return conn, err
}

func (c *Config) dialAs(ctx context.Context, address, named string) (net.Conn, error) {
	if c.Network != nil {
		ctx = direct.WithNetwork(ctx, c.Network)
	}
	conn, err := direct.TCP(ctx, address)
	if err != nil || c.TLS == nil {
		return conn, err
	}
	config := c.TLS.Clone()
	config.ServerName, _, _ = net.SplitHostPort(named)
	secure := tls.Client(conn, config)
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return secure, nil
}

// Client returns a client for one database of a server. It repeats no command. The caller must close it.
func (c *Config) Client(address string, database int) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: address, DB: database, Username: c.User, Password: c.Password, Protocol: 2, DisableIdentity: true,
		Dialer:   func(ctx context.Context, _, address string) (net.Conn, error) { return c.dial(ctx, address) },
		PoolSize: 16, MaxRetries: -1, DialerRetries: 1,
		ReadTimeout: silence, WriteTimeout: silence, ContextTimeoutEnabled: true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})
}

// Final reports whether an error stays when the call is repeated.
func Final(err error) bool {
	f, ok := errors.AsType[*failure.Failure](err)
	return ok && f.Code != failure.Unavailable
}

// explain gives the error of a question to a server its code.
func explain(address string, err error) error {
	switch {
	case redis.IsAuthError(err), redis.HasErrorPrefix(err, "AUTH "):
		return failure.New(failure.Invalid, "give the user in --source, and the password in --source-password-file",
			"%s refuses the login: %w", address, err)
	case redis.HasErrorPrefix(err, "NOPERM"):
		return failure.New(failure.Invalid, "", "%s: %w", address, err)
	}
	return failure.New(failure.Unavailable, "check --source and its TLS options", "%s: %w", address, err)
}
